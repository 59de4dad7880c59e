/// What a server says at its start if the program is not optimized. Nil in a release build.
///
/// `DEBUG` is set for the whole build. A test for `-Onone` would be wrong in the modules that are never optimized.
package var unoptimizedBuildNotice: String? {
    #if DEBUG
        "this build is not optimized and runs much slower. For an optimized one, run 'swift build -c release "
            + "--product conclave' and start .build/release/conclave"
    #else
        nil
    #endif
}
