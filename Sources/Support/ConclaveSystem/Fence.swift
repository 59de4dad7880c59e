public import ConclavePlatform

/// Pairs of memory fences: `light` with `heavy`, and `free` with `global`. ConclaveFences.h has their guarantees.
@usableFromInline
package enum Fence {
    /// Returns false if the kernel has no heavy fence.
    package static func prepareHeavy() -> Bool { conclave_heavy_fence_prepare() != 0 }

    package static func heavy() { conclave_heavy_fence() }

    @inlinable
    package static func light() {
        #if DEBUG
            if conclave_uses_linux_features() == 0 { conclave_full_fence() }
        #endif
        conclave_light_fence()
    }

    package static func global() { conclave_global_fence() }

    @inlinable package static func free() { conclave_free_fence() }
}
