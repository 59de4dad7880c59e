internal import ConclaveSystem

/// The Linux control groups that may limit a process: its own and their ancestors, of versions 1 and 2.
///
/// A plain value: the caller passes the contents of the files. Text that cannot be parsed sets no limit.
package struct ControlGroups {
    /// The content of `/proc/self/cgroup`, one line per hierarchy: `number:controllers:path`.
    let membership: String
    /// The content of `/proc/self/mountinfo`. The fourth word of a line is the mounted directory, the fifth the mount
    /// point. After a dash come the file system's type, source and options.
    let mounts: String

    /// The groups of this process. Empty on systems other than Linux.
    package static var current: ControlGroups {
        ControlGroups(
            membership: FileSystem.text(of: "/proc/self/cgroup"),
            mounts: FileSystem.text(of: "/proc/self/mountinfo")
        )
    }

    /// The lowest hard or soft memory limit; nil without one.
    ///
    /// - Parameter read: returns the content of a file, or "" if it does not exist.
    package func memoryLimitBytes(read: (String) -> String) -> Int? {
        directories(of: "memory").flatMap { group -> [Int] in
            let names = group.isUnified ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"]
            let limits = names.compactMap { Self.numbers(read("\(group.path)/\($0)"))?.first }
            return group.isUnified ? limits : limits + Self.inheritedLimits(in: read("\(group.path)/memory.stat"))
        }.min()
    }

    /// The lowest CPU quota, rounded up to whole processors; nil without one.
    ///
    /// - Parameter read: returns the content of a file, or "" if it does not exist.
    func processorLimit(read: (String) -> String) -> Int? {
        directories(of: "cpu").compactMap { group -> Int? in
            // The quota and its period, in microseconds. Without a limit, the quota is "max" or -1.
            let names = group.isUnified ? ["cpu.max"] : ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
            let text = names.map { read("\(group.path)/\($0)") }.joined(separator: " ")
            guard let times = Self.numbers(text), times.count == 2, times[0] > 0, times[1] > 0 else { return nil }
            return (times[0] - 1) / times[1] + 1
        }.min()
    }

    /// How many more threads the groups allow; nil without a limit.
    ///
    /// - Parameter read: returns the content of a file, or "" if it does not exist.
    func remainingThreads(read: (String) -> String) -> Int? {
        directories(of: "pids").compactMap { group -> Int? in
            guard let limit = Self.numbers(read("\(group.path)/pids.max"))?.first else { return nil }
            return max(0, limit - (Self.numbers(read("\(group.path)/pids.current"))?.first ?? 0))
        }.min()
    }

    /// The directories of the groups that may have files of `controller`, innermost first.
    private func directories(of controller: Substring) -> [(path: String, isUnified: Bool)] {
        typealias Mount = (point: String, groups: [Substring]?, isUnified: Bool)
        let found = mounts.split(separator: "\n").compactMap { mount -> Mount? in
            let words = mount.split(separator: " ")
            guard let dash = words.firstIndex(of: "-"), dash >= 5, words.count > dash + 3 else { return nil }
            let isUnified = words[dash + 1] == "cgroup2"
            let hasController = words[dash + 1] == "cgroup" && Self.list(words[dash + 3], has: controller)
            guard isUnified || hasController, let path = path(of: controller, isUnified: isUnified) else { return nil }
            return (Self.unescape(words[4]), Self.groups(path, below: Self.unescape(words[3])), isUnified)
        }
        return found.flatMap { mount -> [(path: String, isUnified: Bool)] in
            // If no mount of a hierarchy shows the process's group, a container has mounted that group itself.
            let isShown = found.contains { $0.isUnified == mount.isUnified && $0.groups != nil }
            let groups: [Substring] = mount.groups ?? (isShown ? [] : [""])
            return groups.map { (mount.point + $0, mount.isUnified) }
        }
    }

    private func path(of controller: Substring, isUnified: Bool) -> Substring? {
        for line in membership.split(separator: "\n") {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { continue }
            let matches = isUnified ? fields[0] == "0" && fields[1].isEmpty : Self.list(fields[1], has: controller)
            if matches { return fields[2] }
        }
        return nil
    }

    /// The paths of a group and its ancestors that are visible from a mount of `root`. For `/a/b` with root `/`:
    /// `/a/b`, `/a` and the empty path. Nil if the group is not below `root`.
    private static func groups(_ path: Substring, below root: String) -> [Substring]? {
        let root = root == "/" ? "" : root
        guard path == root || path.hasPrefix("\(root)/") else { return nil }
        var group = path.dropFirst(root.count)
        while group.hasSuffix("/") { group.removeLast() }
        // Groups outside the process's namespace have this prefix.
        if group.hasPrefix("/..") { return nil }
        var groups = [group]
        while let slash = group.lastIndex(of: "/") {
            group = group[..<slash]
            groups.append(group)
        }
        return groups
    }

    /// Version 1 reports the lowest limit of all ancestors, including those that a container's mount does not show.
    private static func inheritedLimits(in statistics: String) -> [Int] {
        let label = "hierarchical_memory_limit "
        let lines = statistics.split(separator: "\n").filter { $0.hasPrefix(label) }
        return lines.compactMap { numbers(String($0.dropFirst(label.count)))?.first }
    }

    private static func list(_ list: Substring, has name: Substring) -> Bool {
        list.split(separator: ",").contains(name)
    }

    /// Nil if a word is negative or not a number.
    private static func numbers(_ text: String) -> [Int]? {
        let words = text.split(whereSeparator: \.isWhitespace)
        let numbers = words.compactMap { Int($0) }.filter { $0 >= 0 }
        return numbers.count == words.count ? numbers : nil
    }

    /// In the list of mounts, a space or a backslash in a path is a backslash with three octal digits.
    private static func unescape(_ word: Substring) -> String {
        let parts = word.split(separator: "\\", omittingEmptySubsequences: false)
        return parts.dropFirst().reduce(into: String(parts[0])) { path, part in
            guard part.count >= 3, let code = UInt8(part.prefix(3), radix: 8) else { return path += "\\\(part)" }
            path += "\(Unicode.Scalar(code))\(part.dropFirst(3))"
        }
    }
}
