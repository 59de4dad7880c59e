#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

/// A shared library. Its symbols stay invisible to the rest of the process, and it is never unloaded.
package struct DynamicLibrary {
    package struct LoadFailure: Error { package let reason: String }

    // SAFETY: a handle from `dlopen` that is never closed.
    private let handle: UnsafeMutableRawPointer

    /// Loads the first of `files` that can be loaded.
    package init(firstOf files: [String]) throws(LoadFailure) {
        var reasons: [String] = []
        for file in files {
            if let handle = dlopen(file, RTLD_NOW | RTLD_LOCAL) {
                self.handle = handle
                return
            }
            reasons.append(dlerror().map { String(cString: $0) } ?? "\(file) was not found")
        }
        throw LoadFailure(reason: reasons.joined(separator: "; "))
    }

    /// Also searches the libraries on which this one depends.
    package func address(of symbol: String) -> UnsafeMutableRawPointer? { dlsym(handle, symbol) }
}
