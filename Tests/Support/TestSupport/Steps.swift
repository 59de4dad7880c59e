import StepCounter

/// Measures work without a clock, so that other programs cannot change the result.
///
/// A step is a retain, a call of `malloc` or `free`, or 16 allocated bytes. Unoptimized code retains or allocates in
/// almost every turn of a loop over a collection or over objects.
///
/// The counter cannot see:
/// - work on other threads;
/// - loops over integers or raw pointers alone, such as a walk along the nodes of a mailbox;
/// - bytes that move within a buffer, as in `removeFirst` of an array;
/// - retains inside the standard library, and the work of C code and system calls.
package enum Steps {
    /// True in a debug build on Linux without a sanitizer. Otherwise all counts are 0.
    package static var areCounted: Bool { step_counter_read() >= 0 }

    /// The steps that `work` takes on the calling thread.
    package static func count(_ work: () throws -> Void) rethrows -> Int {
        let start = step_counter_read()
        try work()
        return step_counter_read() - start
    }

    /// The calls of `malloc` on the calling thread for each of the `operations` that `work` does.
    ///
    /// Runs `work` twice. The first run pays for what is set up once, and does not count.
    package static func allocations(per operations: Int, _ work: () throws -> Void) rethrows -> Double {
        try work()
        let start = step_counter_read_allocations()
        try work()
        return Double(step_counter_read_allocations() - start) / Double(operations)
    }
}
