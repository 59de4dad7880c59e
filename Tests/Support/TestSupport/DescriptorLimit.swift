#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

#if canImport(Glibc)
    private let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
#else
    private let resource = RLIMIT_NOFILE
#endif

/// How many files this process may open. Tests that change it run in a process of their own.
package var descriptorLimit: (soft: Int, hard: Int) {
    get {
        var limit = rlimit()
        getrlimit(resource, &limit)
        return (Int(clamping: limit.rlim_cur), Int(clamping: limit.rlim_max))
    }
    set {
        var limit = rlimit(rlim_cur: rlim_t(newValue.soft), rlim_max: rlim_t(newValue.hard))
        setrlimit(resource, &limit)
    }
}

/// Lets the process open no more files while `body` runs.
package func withNoDescriptorsLeft<Result>(_ body: () async throws -> Result) async rethrows -> Result {
    let lowestFree = open("/dev/null", O_RDONLY)
    close(lowestFree)
    let before = descriptorLimit.soft
    descriptorLimit.soft = Int(lowestFree)
    defer { descriptorLimit.soft = before }
    return try await body()
}
