extension SalvagedLog {
    /// Reads the log on a disk without a lock, and changes nothing. Nil if the disk has no log.
    package static func unchanged(on real: any Disk) throws(LogError) -> SalvagedLog? {
        let disk = UnchangedDisk(real)
        guard let identity = try WriteAheadLog.identity(on: disk) else { return nil }
        return try SalvagedLog(disk: disk, identity: identity)
    }
}
