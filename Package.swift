// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "conclave",
    platforms: [.macOS(.v15)],
    products: [
        .library(name: "Conclave", targets: ["Conclave"]),
        .library(name: "ConclaveNet", targets: ["ConclaveNet"]),
        .library(name: "ConclaveRaft", targets: ["ConclaveRaft", "RaftCore"]),
        .library(name: "ConclaveCluster", targets: ["ConclaveCluster"]),
        .library(name: "ConclaveDistributed", targets: ["ConclaveDistributed"]),
        .library(name: "ConclaveInspector", targets: ["ConclaveInspector"]),
        .library(name: "ConclaveActorSimulation", targets: ["ConclaveActorSimulation"]),
        .library(name: "ConclaveSimulation", targets: ["ConclaveSimulation"]),
        .executable(name: "conclave", targets: ["ConclaveMain"]),
        .executable(name: "actor-bench", targets: ["ActorBench"]),
        .executable(name: "demo-bank", targets: ["Bank"]),
        .executable(name: "demo-agents", targets: ["Agents"]),
        .executable(name: "demo-work-queue", targets: ["WorkQueue"]),
        .executable(name: "demo-parallel-sum", targets: ["ParallelSum"]),
        .executable(name: "demo-chat-server", targets: ["ChatServer"]),
        .executable(name: "demo-replicated-agent", targets: ["ReplicatedAgent"]),
        .executable(name: "demo-simulated-bank", targets: ["SimulatedBank"]),
        .executable(name: "demo-job-service", targets: ["JobService"]),
        .executable(name: "demo-fenced-lock", targets: ["FencedLock"]),
        .executable(name: "demo-cluster", targets: ["ConclaveClusterDemo"]),
        .executable(name: "demo-durable-bank", targets: ["ConclaveDurableBankDemo"]),
        .executable(name: "demo-shop", targets: ["ConclaveShopDemo"]),
        .executable(name: "tour", targets: ["ConcurrencyTour"]),
    ],
    dependencies: [],
    targets: [
        // C helpers for features that Swift cannot import: thread-local storage, a CPU hint, signal masks.
        .target(name: "ConclavePlatform"),

        // The shared random number generator. The same seed gives the same numbers everywhere.
        .target(name: "SeededRandom"),
        // Escaping and formatting of text, and the format of scenario files.
        .target(name: "ConclaveText"),
        // The byte reader, varints and the hash that all binary formats share.
        .target(name: "ConclaveBytes"),
        // The binary format of `Codable` messages.
        .target(name: "ConclaveCoding", dependencies: ["ConclaveBytes", "ConclaveText"]),

        .target(name: "Conclave", dependencies: ["ConclavePlatform", "SeededRandom"]),
        .target(name: "ConclaveNet", dependencies: ["Conclave", "ConclavePlatform"]),
        .target(name: "RaftCore", dependencies: ["SeededRandom"]),
        .target(name: "RaftLog", dependencies: ["ConclavePlatform", "RaftCore"]),
        .target(
            name: "ConclaveRaft",
            dependencies: ["Conclave", "ConclaveBytes", "ConclaveNet", "RaftCore", "RaftLog"]
        ),
        .target(
            name: "ConclaveRemote",
            dependencies: ["Conclave", "ConclaveBytes", "ConclaveCoding", "ConclaveNet", "RaftCore"]
        ),
        .target(
            name: "ConclaveCluster",
            dependencies: [
                "Conclave", "ConclaveBytes", "ConclaveCoding", "ConclaveNet", "ConclaveRaft", "ConclaveRemote",
                "ConclaveText", "RaftCore", "RaftLog",
            ]
        ),
        .target(
            name: "ConclaveDistributed",
            dependencies: ["Conclave", "ConclaveCluster", "ConclaveRemote", "ConclaveText", "RaftCore"]
        ),
        // C helpers that print a notice if the process crashes, and detect tasks that escape a simulation.
        .target(name: "SimulationPlatform", dependencies: ["ConclavePlatform"]),
        .target(
            name: "ConclaveActorSimulation",
            dependencies: ["Conclave", "ConclaveBytes", "ConclaveText", "SeededRandom", "SimulationPlatform"]
        ),
        // It does not import ConclaveNet. Without the dependency it would start first and delay the longest chain of
        // the build: Conclave, ConclaveNet, ConclaveRaft, KeyValue.
        .target(name: "ConclaveLinearizability", dependencies: ["ConclaveNet", "ConclaveText"]),
        .target(
            name: "ConclaveSimulation",
            dependencies: [
                "Conclave", "ConclaveActorSimulation", "ConclaveBytes", "ConclaveCluster", "ConclaveLinearizability",
                "ConclaveNet", "ConclaveRaft", "ConclaveRemote", "ConclaveText", "PlantedBugs", "RaftCore", "RaftLog",
            ]
        ),
        // Known bugs that `conclave sim --planted` and the tests inject.
        .target(name: "PlantedBugs", dependencies: ["RaftCore"]),
        .target(
            name: "KeyValue",
            dependencies: ["Conclave", "ConclaveBytes", "ConclaveNet", "ConclaveRaft", "RaftCore"]
        ),
        // The HTML, CSS and JavaScript of the live page and the inspector, embedded by the C compiler.
        .target(name: "PageAssets", exclude: ["Web", "Inspector"]),
        // The HTTP server of both pages.
        .target(name: "ConclaveHTTP", dependencies: ["Conclave", "ConclaveNet"]),
        .target(
            name: "ConclaveInspector",
            dependencies: ["Conclave", "ConclaveCluster", "ConclaveHTTP", "ConclaveNet", "ConclaveText", "PageAssets"]
        ),

        // The parts of the `conclave` command. New modules begin with "Conclave": a module's name must be unique among
        // all packages of a program.
        .target(name: "ConclaveProgram", dependencies: ["ConclaveText", "RaftCore"]),
        .target(
            name: "ConclaveAdmin",
            dependencies: [
                "ConclaveNet", "ConclaveProgram", "ConclaveRaft", "ConclaveText", "KeyValue", "RaftCore", "RaftLog",
            ]
        ),
        .target(name: "ConclaveFaultProxy", dependencies: ["Conclave", "ConclaveNet", "ConclaveProgram", "RaftCore"]),
        .target(
            name: "ConclaveStoreNode",
            dependencies: [
                "Conclave", "ConclaveAdmin", "ConclaveHTTP", "ConclaveNet", "ConclavePlatform", "ConclaveProgram",
                "ConclaveRaft", "ConclaveText", "KeyValue", "PageAssets", "RaftCore", "RaftLog",
            ]
        ),
        .target(
            name: "ConclaveLauncher",
            dependencies: [
                "Conclave", "ConclaveAdmin", "ConclaveFaultProxy", "ConclaveNet", "ConclaveProgram", "ConclaveRaft",
                "ConclaveStoreNode", "ConclaveText", "KeyValue", "RaftCore", "RaftLog",
            ]
        ),
        .target(
            name: "ConclaveSimulator",
            dependencies: [
                "Conclave", "ConclaveActorSimulation", "ConclaveCluster", "ConclaveNet", "ConclaveProgram",
                "ConclaveRaft", "ConclaveSimulation", "ConclaveText", "KeyValue", "PlantedBugs", "RaftCore",
            ]
        ),
        .target(
            name: "ConclaveTorture",
            dependencies: [
                "Conclave", "ConclaveAdmin", "ConclaveFaultProxy", "ConclaveLauncher", "ConclaveLinearizability",
                "ConclaveNet", "ConclaveProgram", "ConclaveStoreNode", "ConclaveText", "KeyValue", "RaftCore",
                "RaftLog", "SeededRandom",
            ]
        ),
        .target(
            name: "ConclaveCommand",
            dependencies: [
                "ConclaveAdmin", "ConclaveCluster", "ConclaveHTTP", "ConclaveInspector", "ConclaveLauncher",
                "ConclaveNet", "ConclaveProgram", "ConclaveRaft", "ConclaveSimulation", "ConclaveSimulator",
                "ConclaveStoreNode", "ConclaveText", "ConclaveTorture", "KeyValue", "RaftCore", "RaftLog",
            ]
        ),
        .executableTarget(name: "ConclaveMain", dependencies: ["ConclaveCommand"]),

        .executableTarget(name: "ActorBench", dependencies: ["Conclave"], path: "Demos/ActorBench"),
        .target(name: "DemoSupport", path: "Demos/DemoSupport"),
        .executableTarget(name: "Bank", dependencies: ["Conclave", "DemoSupport"], path: "Demos/Bank"),
        .executableTarget(name: "Agents", dependencies: ["Conclave", "DemoSupport"], path: "Demos/Agents"),
        .executableTarget(name: "WorkQueue", dependencies: ["Conclave", "DemoSupport"], path: "Demos/WorkQueue"),
        .executableTarget(name: "ParallelSum", dependencies: ["Conclave", "DemoSupport"], path: "Demos/ParallelSum"),
        .executableTarget(
            name: "ChatServer",
            dependencies: ["Conclave", "ConclaveNet", "DemoSupport"],
            path: "Demos/ChatServer"
        ),
        .executableTarget(
            name: "ReplicatedAgent",
            dependencies: ["Conclave", "ConclaveRaft", "RaftCore", "DemoSupport"],
            path: "Demos/ReplicatedAgent"
        ),
        .executableTarget(
            name: "SimulatedBank",
            dependencies: ["Conclave", "ConclaveActorSimulation", "DemoSupport"],
            path: "Demos/SimulatedBank"
        ),
        .executableTarget(
            name: "JobService",
            dependencies: ["Conclave", "ConclaveActorSimulation", "DemoSupport"],
            path: "Demos/JobService"
        ),
        .executableTarget(
            name: "FencedLock",
            dependencies: ["Conclave", "ConclaveNet", "DemoSupport"],
            path: "Demos/FencedLock"
        ),
        .executableTarget(
            name: "ConclaveClusterDemo",
            dependencies: ["ConclaveCluster", "DemoSupport"],
            path: "Demos/ConclaveClusterDemo"
        ),
        .executableTarget(
            name: "ConclaveDurableBankDemo",
            dependencies: ["ConclaveCluster", "DemoSupport"],
            path: "Demos/ConclaveDurableBankDemo"
        ),
        .executableTarget(
            name: "ConclaveShopDemo",
            dependencies: ["ConclaveCluster", "ConclaveInspector", "DemoSupport"],
            path: "Demos/ConclaveShopDemo"
        ),

        .executableTarget(
            name: "ConcurrencyTour",
            dependencies: ["Conclave", "ConclaveNet", "ConclaveRaft", "RaftCore", "SeededRandom"],
            path: "Demos/ConcurrencyTour"
        ),

        .executableTarget(
            name: "ClusterLoad",
            dependencies: ["ConclaveCluster"],
            path: "Tests/Programs/ClusterLoad",
            swiftSettings: [.define("HAS_ENCRYPTION")]
        ),
        .executableTarget(name: "JobLoad", dependencies: ["ConclaveCluster"], path: "Tests/Programs/JobLoad"),
        .executableTarget(name: "CrowdLoad", dependencies: ["ConclaveInspector"], path: "Tests/Programs/CrowdLoad"),
        .executableTarget(name: "Trapping", dependencies: ["Conclave"], path: "Tests/Programs/Trapping"),
        .executableTarget(
            name: "PlantedConclave",
            dependencies: ["ConclaveCommand", "ConclaveRaft", "PlantedBugs", "RaftCore"],
            path: "Tests/Programs/PlantedConclave"
        ),
        // Test size settings, and random numbers whose seed is printed.
        .target(name: "TestSupport", dependencies: ["SeededRandom"], path: "Tests/TestSupport"),
        // Scripted scenarios for the Raft core.
        .target(
            name: "RaftScenario",
            dependencies: ["ConclaveText", "PlantedBugs", "RaftCore"],
            path: "Tests/RaftScenario"
        ),
        .target(name: "ClockTestSupport", dependencies: ["Conclave"], path: "Tests/ClockTestSupport"),
        .target(
            name: "SocketTestSupport",
            dependencies: ["ClockTestSupport", "Conclave", "ConclaveNet"],
            path: "Tests/SocketTestSupport"
        ),
        // It runs `Trapping`, which `swift test` builds anyway. A dependency would make the largest module start last.
        .testTarget(name: "ConclaveTests", dependencies: ["ClockTestSupport", "Conclave", "TestSupport"]),
        .testTarget(
            name: "ConclaveNetTests",
            dependencies: ["Conclave", "ConclaveNet", "SocketTestSupport", "TestSupport"]
        ),
        .testTarget(
            name: "RaftCoreTests",
            dependencies: ["ConclaveText", "PlantedBugs", "RaftCore", "RaftScenario", "TestSupport"],
            exclude: ["Scenarios"]
        ),
        .testTarget(name: "RaftLogTests", dependencies: ["RaftLog", "TestSupport"], exclude: ["Formats"]),
        .testTarget(
            name: "ConclaveRaftTests",
            dependencies: ["ClockTestSupport", "ConclaveRaft", "SocketTestSupport", "TestSupport"]
        ),
        .testTarget(
            name: "ConclaveSimulationTests",
            dependencies: [
                "ClockTestSupport", "Conclave", "ConclaveActorSimulation", "ConclaveLinearizability", "ConclaveNet",
                "ConclaveRaft", "ConclaveSimulation", "ConclaveSimulator", "ConclaveText", "KeyValue", "PlantedBugs",
                "RaftCore", "RaftLog", "TestSupport",
            ]
        ),
        .testTarget(
            name: "ConclaveClusterTests",
            dependencies: [
                "Conclave", "ConclaveActorSimulation", "ConclaveBytes", "ConclaveCluster", "ConclaveCoding",
                "ConclaveDistributed", "ConclaveNet", "ConclaveRaft", "ConclaveRemote", "ConclaveSimulation",
                "ConclaveSimulator", "RaftCore", "SocketTestSupport", "TestSupport",
            ]
        ),
        .testTarget(name: "KeyValueTests", dependencies: ["KeyValue", "TestSupport"]),
        .testTarget(
            name: "CommandTests",
            dependencies: [
                "ClockTestSupport", "Conclave", "ConclaveAdmin", "ConclaveCluster", "ConclaveCommand",
                "ConclaveFaultProxy", "ConclaveInspector", "ConclaveLauncher", "ConclaveNet", "ConclaveProgram",
                "ConclaveRaft", "ConclaveSimulation", "ConclaveSimulator", "ConclaveStoreNode", "ConclaveText",
                "ConclaveTorture", "KeyValue", "PlantedBugs", "RaftCore", "RaftLog", "SocketTestSupport", "TestSupport",
            ]
        ),
        .testTarget(name: "ClusterPageTests", dependencies: ["ConclaveHTTP", "ConclaveStoreNode", "TestSupport"]),
        .testTarget(
            name: "ConclaveInspectorTests",
            dependencies: [
                "ConclaveCluster", "ConclaveHTTP", "ConclaveInspector", "ConclaveSimulation", "SocketTestSupport",
                "TestSupport",
            ]
        ),
        .testTarget(name: "ActorBenchTests", dependencies: ["ActorBench"]),
        .testTarget(name: "ConcurrencyTourTests", dependencies: ["ConcurrencyTour", "Conclave"]),
        .testTarget(
            name: "DemoTests",
            dependencies: [
                "Bank", "Agents", "WorkQueue", "ParallelSum", "ChatServer", "ReplicatedAgent", "SimulatedBank",
                "JobService", "ConclaveClusterDemo", "ConclaveDurableBankDemo", "ConclaveShopDemo",
            ]
        ),
    ],
    swiftLanguageModes: [.v6]
)

for target in package.targets where !["ConclavePlatform", "PageAssets", "SimulationPlatform"].contains(target.name) {
    target.swiftSettings =
        (target.swiftSettings ?? []) + [
            .enableUpcomingFeature("ExistentialAny"),
            .enableUpcomingFeature("InternalImportsByDefault"),
            .enableUpcomingFeature("MemberImportVisibility"),
        ]
}

// These modules of the command are not on a hot path. The optimizer would triple their build time.
// No library product contains them.
let unoptimized = ["ConclaveAdmin", "ConclaveCommand", "ConclaveLauncher", "ConclaveStoreNode", "ConclaveTorture"]
for target in package.targets where unoptimized.contains(target.name) {
    target.swiftSettings?.append(.unsafeFlags(["-Onone"], .when(configuration: .release)))
}
