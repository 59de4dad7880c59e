/// Chooses the sizes of segment files. A pure value.
///
/// Starting a segment costs about three syncs. So a log with `smallestSegmentBytes` doubles its segments until each
/// holds 128 batches, and halves them when the batches become smaller again. A segment also grows to twice the
/// state, because on a full disk its space is given to the next snapshot. Any other log has segments of one size.
///
/// Recovery takes each file's size from the disk, so the sizes are no part of the format.
struct SegmentSizes {
    private static let batchesPerSegment = 128

    /// The full size of the active segment. Its file differs after a very large batch, or on a full disk.
    private(set) var activeBytes: Int
    /// The size of the next segment, and of all spares.
    private(set) var nextBytes: Int
    private let allowed: ClosedRange<Int>
    private let spareLimitBytes: Int
    /// Written since the active segment was started or opened.
    private var written = (batches: 0, bytes: 0)

    /// - Parameter fileBytes: the size of the active segment's file.
    init(_ options: WriteAheadLog.Options, fileBytes: Int = 0) {
        let largest = options.segmentSizeBytes
        allowed = min(options.smallestSegmentBytes ?? largest, largest)...largest
        spareLimitBytes = options.spareSegments * largest
        var size = allowed.lowerBound
        while size < min(fileBytes, largest) { size = min(2 * size, largest) }
        activeBytes = size
        nextBytes = size
    }

    /// The most spares to keep. Small ones may be many, so that a busy log reuses all the files that a snapshot frees.
    var spareLimit: Int { spareLimitBytes / nextBytes }

    mutating func recordBatch(lengthBytes: Int) {
        written.batches += 1
        written.bytes += lengthBytes
    }

    /// Call this when a segment has started. Returns true if `nextBytes` has changed.
    mutating func advance(snapshotBytes: Int) -> Bool {
        let wanted = max(Self.batchesPerSegment * (written.bytes / max(written.batches, 1)), 2 * snapshotBytes)
        written = (0, 0)
        activeBytes = nextBytes
        if wanted > activeBytes { nextBytes = min(2 * activeBytes, allowed.upperBound) }
        // Not at a half, or the size would alternate.
        if wanted <= activeBytes / 3 { nextBytes = max(activeBytes / 2, allowed.lowerBound) }
        return nextBytes != activeBytes
    }
}
