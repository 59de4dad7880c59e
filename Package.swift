// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "conclave",
    platforms: [.macOS(.v15), .iOS(.v18)],
    products: [
        .library(name: "Conclave", targets: ["Conclave"]),
        .library(name: "ConclaveNet", targets: ["ConclaveNet"]),
        .library(name: "ConclaveRaft", targets: ["ConclaveRaft", "RaftCore"]),
        .library(name: "ConclaveCluster", targets: ["ConclaveCluster"]),
        .library(name: "ConclaveDistributed", targets: ["ConclaveDistributed"]),
        .library(name: "ConclaveInspector", targets: ["ConclaveInspector"]),
        .library(name: "ConclaveActorSimulation", targets: ["ConclaveActorSimulation"]),
        .library(name: "ConclaveSimulation", targets: ["ConclaveSimulation"]),
        .library(name: "ConclaveHarness", targets: ["ConclaveHarness", "ConclaveLinearizability"]),
        .executable(name: "conclave", targets: ["ConclaveMain"]),
        .executable(name: "conclave-store", targets: ["ConclaveStoreMain"]),
        .executable(name: "actor-bench", targets: ["ConclaveActorBench"]),
        .executable(name: "savina", targets: ["ConclaveSavina"]),
        .executable(name: "demo-bank", targets: ["ConclaveBankDemo"]),
        .executable(name: "demo-agents", targets: ["ConclaveAgentsDemo"]),
        .executable(name: "demo-work-queue", targets: ["ConclaveWorkQueueDemo"]),
        .executable(name: "demo-parallel-sum", targets: ["ConclaveParallelSumDemo"]),
        .executable(name: "demo-chat-server", targets: ["ConclaveChatServerDemo"]),
        .executable(name: "demo-replicated-agent", targets: ["ConclaveReplicatedAgentDemo"]),
        .executable(name: "demo-simulated-bank", targets: ["ConclaveSimulatedBankDemo"]),
        .executable(name: "demo-job-service", targets: ["ConclaveJobServiceDemo"]),
        .executable(name: "demo-fenced-lock", targets: ["ConclaveFencedLockDemo"]),
        .executable(name: "demo-cluster", targets: ["ConclaveClusterDemo"]),
        .executable(name: "demo-durable-bank", targets: ["ConclaveDurableBankDemo"]),
        .executable(name: "demo-shop", targets: ["ConclaveShopDemo"]),
        .executable(name: "demo-tortured-locks", targets: ["ConclaveTorturedLocksDemo"]),
        .executable(name: "tour", targets: ["ConclaveConcurrencyTour"]),
    ],
    dependencies: [],
    // No other package of a program may use the name of a target that one of the products above needs. So these names
    // begin with "Conclave". `RaftCore` is the exception, because programs import it.
    targets: [
        // MARK: Support

        // The shared random number generator. The same seed gives the same numbers everywhere.
        .target(name: "ConclaveSeededRandom", path: "Sources/Support/SeededRandom"),
        // Escaping and formatting of text, and the format of scenario files.
        .target(name: "ConclaveText", path: "Sources/Support/ConclaveText"),
        // The byte reader, varints and the hash that all binary formats share.
        .target(name: "ConclaveBytes", path: "Sources/Support/ConclaveBytes"),
        // The sorted set and the binary search. All of it is inlinable, so that each caller specializes it.
        .target(name: "ConclaveCollections", path: "Sources/Support/ConclaveCollections"),
        // C helpers for features that Swift cannot import: thread-local storage, a CPU hint, signal masks.
        .target(name: "ConclavePlatform", path: "Sources/Support/ConclavePlatform"),
        // Typed system calls. No other module imports the C library or has a condition for a platform.
        .target(name: "ConclaveSystem", dependencies: ["ConclavePlatform"], path: "Sources/Support/ConclaveSystem"),
        // The places in production code where a simulation may cause a fault, and the list of planted bugs.
        .target(name: "ConclaveFaultSites", dependencies: ["ConclaveSystem"], path: "Sources/Support/FaultSites"),

        // MARK: Actors

        .target(
            name: "Conclave",
            dependencies: ["ConclaveCollections", "ConclavePlatform", "ConclaveSeededRandom", "ConclaveSystem"],
            path: "Sources/Actors/Conclave"
        ),
        .target(
            name: "ConclaveNet",
            dependencies: ["Conclave", "ConclavePlatform", "ConclaveSystem"],
            path: "Sources/Actors/ConclaveNet"
        ),

        // MARK: Raft

        .target(
            name: "RaftCore",
            dependencies: ["ConclaveCollections", "ConclaveSeededRandom"],
            path: "Sources/Raft/RaftCore"
        ),
        .target(
            name: "ConclaveRaftLog",
            dependencies: ["ConclavePlatform", "ConclaveSystem", "RaftCore"],
            path: "Sources/Raft/RaftLog"
        ),
        .target(
            name: "ConclaveRaft",
            dependencies: [
                "Conclave", "ConclaveBytes", "ConclaveCollections", "ConclaveFaultSites", "ConclaveNet",
                "ConclaveRaftLog", "ConclaveSystem", "RaftCore",
            ],
            path: "Sources/Raft/ConclaveRaft"
        ),

        // MARK: Store

        .target(
            name: "ConclaveKeyValue",
            dependencies: [
                "Conclave", "ConclaveBytes", "ConclaveCollections", "ConclaveNet", "ConclaveRaft",
                "ConclaveSystem", "RaftCore",
            ],
            path: "Sources/Store/KeyValue"
        ),

        // MARK: Cluster

        // The binary format of `Codable` messages.
        .target(
            name: "ConclaveCoding",
            dependencies: ["ConclaveBytes", "ConclaveCollections", "ConclaveSystem", "ConclaveText"],
            path: "Sources/Cluster/ConclaveCoding"
        ),
        .target(
            name: "ConclaveRemote",
            dependencies: [
                "Conclave", "ConclaveBytes", "ConclaveCoding", "ConclaveFaultSites", "ConclaveNet", "ConclaveSystem",
                "ConclaveText", "RaftCore",
            ],
            path: "Sources/Cluster/ConclaveRemote"
        ),
        // The values that Raft replicates. They know no clock, no server and no actor.
        .target(
            name: "ConclaveClusterState",
            dependencies: [
                "ConclaveBytes", "ConclaveCoding", "ConclaveCollections", "ConclaveFaultSites", "ConclaveSystem",
                "ConclaveText", "RaftCore",
            ],
            path: "Sources/Cluster/ConclaveClusterState"
        ),
        .target(
            name: "ConclaveCluster",
            dependencies: [
                "Conclave", "ConclaveBytes", "ConclaveClusterState", "ConclaveCoding", "ConclaveCollections",
                "ConclaveFaultSites", "ConclaveNet", "ConclaveRaft", "ConclaveRaftLog", "ConclaveRemote",
                "ConclaveSystem", "ConclaveText", "RaftCore",
            ],
            path: "Sources/Cluster/ConclaveCluster"
        ),
        .target(
            name: "ConclaveDistributed",
            dependencies: ["Conclave", "ConclaveCluster", "ConclaveRemote", "ConclaveText", "RaftCore"],
            path: "Sources/Cluster/ConclaveDistributed"
        ),

        // MARK: Faults

        // C helpers that print a notice if the process crashes, and detect tasks that escape a simulation.
        .target(
            name: "ConclaveSimulationPlatform",
            dependencies: ["ConclavePlatform"],
            path: "Sources/Faults/SimulationPlatform"
        ),
        .target(
            name: "ConclaveActorSimulation",
            dependencies: [
                "Conclave", "ConclaveBytes", "ConclaveCollections", "ConclaveFaultSites", "ConclaveNet",
                "ConclaveSeededRandom", "ConclaveSimulationPlatform", "ConclaveSystem", "ConclaveText",
            ],
            path: "Sources/Faults/ConclaveActorSimulation"
        ),
        // It does not import ConclaveNet. Without the dependency it would start early and delay the longest chain of
        // the build: Conclave, ConclaveNet, ConclaveRaft, ConclaveCluster.
        .target(
            name: "ConclaveLinearizability",
            dependencies: ["Conclave", "ConclaveCollections", "ConclaveNet", "ConclaveText"],
            path: "Sources/Faults/ConclaveLinearizability"
        ),
        // The faults and their words, for simulations and for real processes.
        .target(
            name: "ConclaveFaultLanguage",
            dependencies: ["ConclaveText", "RaftCore"],
            path: "Sources/Faults/FaultLanguage"
        ),
        // `conclave-store` waits for all that this target depends on.
        .target(
            name: "ConclaveHarness",
            dependencies: [
                "Conclave", "ConclaveFaultLanguage", "ConclaveNet", "ConclaveRaft", "ConclaveSeededRandom",
                "ConclaveSystem", "ConclaveText", "RaftCore",
            ],
            path: "Sources/Faults/ConclaveHarness"
        ),
        .target(
            name: "ConclaveSimulation",
            dependencies: [
                "Conclave", "ConclaveActorSimulation", "ConclaveBytes", "ConclaveCluster", "ConclaveClusterState",
                "ConclaveFaultLanguage", "ConclaveLinearizability", "ConclaveNet", "ConclavePlantedBugs",
                "ConclaveRaft", "ConclaveRaftLog", "ConclaveRemote", "ConclaveText", "RaftCore",
            ],
            path: "Sources/Faults/ConclaveSimulation"
        ),
        // What each planted bug does, for `conclave sim --planted` and the tests.
        .target(
            name: "ConclavePlantedBugs",
            dependencies: ["ConclaveFaultSites", "RaftCore"],
            path: "Sources/Faults/PlantedBugs"
        ),

        // MARK: Commands

        // The HTML, CSS and JavaScript of the live page and the inspector, embedded by the C compiler.
        .target(name: "ConclavePageAssets", path: "Sources/Commands/PageAssets", exclude: ["Web", "Inspector"]),
        // The HTTP server of both pages.
        .target(
            name: "ConclaveHTTP",
            dependencies: ["Conclave", "ConclaveNet"],
            path: "Sources/Commands/ConclaveHTTP"
        ),
        .target(
            name: "ConclaveInspector",
            dependencies: [
                "Conclave", "ConclaveCluster", "ConclaveClusterState", "ConclaveCollections", "ConclaveHTTP",
                "ConclaveNet", "ConclavePageAssets", "ConclaveSystem", "ConclaveText",
            ],
            path: "Sources/Commands/ConclaveInspector"
        ),

        // The parts of the `conclave` command.
        .target(
            name: "ConclaveProgram",
            dependencies: ["ConclaveSystem", "ConclaveText", "RaftCore"],
            path: "Sources/Commands/ConclaveProgram"
        ),
        .target(
            name: "ConclaveAdmin",
            dependencies: [
                "Conclave", "ConclaveKeyValue", "ConclaveNet", "ConclaveProgram", "ConclaveRaft", "ConclaveRaftLog",
                "ConclaveSystem", "ConclaveText", "RaftCore",
            ],
            path: "Sources/Commands/ConclaveAdmin"
        ),
        .target(
            name: "ConclaveStoreNode",
            dependencies: [
                "Conclave", "ConclaveAdmin", "ConclaveFaultLanguage", "ConclaveHTTP", "ConclaveKeyValue", "ConclaveNet",
                "ConclavePageAssets", "ConclaveProgram", "ConclaveRaft", "ConclaveRaftLog", "ConclaveSystem",
                "ConclaveText", "RaftCore",
            ],
            path: "Sources/Commands/ConclaveStoreNode"
        ),
        .target(
            name: "ConclaveLauncher",
            dependencies: [
                "Conclave", "ConclaveAdmin", "ConclaveFaultLanguage", "ConclaveHarness", "ConclaveKeyValue",
                "ConclaveNet", "ConclaveProgram", "ConclaveRaft", "ConclaveRaftLog", "ConclaveStoreNode",
                "ConclaveSystem", "ConclaveText", "RaftCore",
            ],
            path: "Sources/Commands/ConclaveLauncher"
        ),
        .target(
            name: "ConclaveSimulator",
            dependencies: [
                "Conclave", "ConclaveActorSimulation", "ConclaveCluster", "ConclaveClusterState", "ConclaveKeyValue",
                "ConclaveNet", "ConclavePlantedBugs", "ConclaveProgram", "ConclaveRaft", "ConclaveSimulation",
                "ConclaveSystem", "ConclaveText", "RaftCore",
            ],
            path: "Sources/Commands/ConclaveSimulator"
        ),
        .target(
            name: "ConclaveTorture",
            dependencies: [
                "Conclave", "ConclaveAdmin", "ConclaveFaultLanguage", "ConclaveHarness", "ConclaveKeyValue",
                "ConclaveLauncher", "ConclaveLinearizability", "ConclaveNet", "ConclaveProgram", "ConclaveRaftLog",
                "ConclaveSeededRandom", "ConclaveStoreNode", "ConclaveSystem", "ConclaveText", "RaftCore",
            ],
            path: "Sources/Commands/ConclaveTorture"
        ),
        .target(
            name: "ConclaveCommand",
            dependencies: [
                "ConclaveAdmin", "ConclaveCluster", "ConclaveHTTP", "ConclaveInspector", "ConclaveLauncher",
                "ConclaveNet", "ConclaveProgram", "ConclaveRaft", "ConclaveSimulation", "ConclaveSimulator",
                "ConclaveStoreNode", "ConclaveSystem", "ConclaveText", "ConclaveTorture",
            ],
            path: "Sources/Commands/ConclaveCommand"
        ),
        .executableTarget(
            name: "ConclaveMain",
            dependencies: ["ConclaveCommand"],
            path: "Sources/Commands/ConclaveMain"
        ),
        // Only the subcommands of the store. The README's first command waits for all that this target depends on.
        .executableTarget(
            name: "ConclaveStoreMain",
            dependencies: ["ConclaveLauncher"],
            path: "Sources/Commands/ConclaveStoreMain"
        ),

        // MARK: Demos

        .executableTarget(name: "ConclaveActorBench", dependencies: ["Conclave"], path: "Demos/ActorBench"),
        .executableTarget(
            name: "ConclaveSavina",
            dependencies: ["Conclave"],
            path: "Demos/Savina",
            exclude: ["README.md"]
        ),
        .target(name: "ConclaveDemoSupport", path: "Demos/DemoSupport"),
        .executableTarget(
            name: "ConclaveBankDemo",
            dependencies: ["Conclave", "ConclaveDemoSupport"],
            path: "Demos/Bank"
        ),
        .executableTarget(
            name: "ConclaveAgentsDemo",
            dependencies: ["Conclave", "ConclaveDemoSupport"],
            path: "Demos/Agents"
        ),
        .executableTarget(
            name: "ConclaveWorkQueueDemo",
            dependencies: ["Conclave", "ConclaveDemoSupport"],
            path: "Demos/WorkQueue"
        ),
        .executableTarget(
            name: "ConclaveParallelSumDemo",
            dependencies: ["Conclave", "ConclaveDemoSupport"],
            path: "Demos/ParallelSum"
        ),
        .executableTarget(
            name: "ConclaveChatServerDemo",
            dependencies: ["Conclave", "ConclaveDemoSupport", "ConclaveNet"],
            path: "Demos/ChatServer"
        ),
        .executableTarget(
            name: "ConclaveReplicatedAgentDemo",
            dependencies: ["Conclave", "ConclaveDemoSupport", "ConclaveRaft", "RaftCore"],
            path: "Demos/ReplicatedAgent"
        ),
        .executableTarget(
            name: "ConclaveSimulatedBankDemo",
            dependencies: ["Conclave", "ConclaveActorSimulation", "ConclaveDemoSupport"],
            path: "Demos/SimulatedBank"
        ),
        .executableTarget(
            name: "ConclaveJobServiceDemo",
            dependencies: ["Conclave", "ConclaveActorSimulation", "ConclaveDemoSupport"],
            path: "Demos/JobService"
        ),
        .executableTarget(
            name: "ConclaveFencedLockDemo",
            dependencies: ["Conclave", "ConclaveDemoSupport", "ConclaveNet"],
            path: "Demos/FencedLock"
        ),
        .executableTarget(
            name: "ConclaveClusterDemo",
            dependencies: ["ConclaveCluster", "ConclaveDemoSupport"],
            path: "Demos/Cluster"
        ),
        .executableTarget(
            name: "ConclaveDurableBankDemo",
            dependencies: ["ConclaveCluster", "ConclaveDemoSupport"],
            path: "Demos/DurableBank"
        ),
        .executableTarget(
            name: "ConclaveShopDemo",
            dependencies: ["ConclaveCluster", "ConclaveDemoSupport", "ConclaveInspector"],
            path: "Demos/Shop"
        ),
        .executableTarget(
            name: "ConclaveTorturedLocksDemo",
            dependencies: ["ConclaveHarness", "ConclaveLinearizability", "ConclaveRaft"],
            path: "Demos/TorturedLocks"
        ),

        .executableTarget(
            name: "ConclaveConcurrencyTour",
            dependencies: ["Conclave", "ConclaveNet", "ConclaveRaft", "ConclaveSeededRandom", "RaftCore"],
            path: "Demos/ConcurrencyTour"
        ),

        // MARK: Tests

        .executableTarget(name: "ClusterLoad", dependencies: ["ConclaveCluster"], path: "Tests/Programs/ClusterLoad"),
        .executableTarget(
            name: "JobLoad",
            dependencies: ["ConclaveCluster", "ConclaveInspector"],
            path: "Tests/Programs/JobLoad"
        ),
        .executableTarget(name: "CrowdLoad", dependencies: ["ConclaveInspector"], path: "Tests/Programs/CrowdLoad"),
        .executableTarget(name: "FailingLoad", dependencies: ["ConclaveCluster"], path: "Tests/Programs/FailingLoad"),
        .executableTarget(name: "OrderLoad", dependencies: ["ConclaveCluster"], path: "Tests/Programs/OrderLoad"),
        .executableTarget(name: "ColdLoad", dependencies: ["ConclaveCluster"], path: "Tests/Programs/ColdLoad"),
        .executableTarget(
            name: "SocketLoad",
            dependencies: ["Conclave", "ConclaveNet", "SocketTestSupport"],
            path: "Tests/Programs/SocketLoad"
        ),
        .executableTarget(name: "EchoLoad", dependencies: ["ConclaveNet"], path: "Tests/Programs/EchoLoad"),
        .executableTarget(
            name: "LineServers",
            dependencies: ["Conclave", "ConclaveNet"],
            path: "Tests/Programs/LineServers"
        ),
        .executableTarget(name: "TrimLoad", dependencies: ["Conclave"], path: "Tests/Programs/TrimLoad"),
        .executableTarget(name: "QueueLoad", dependencies: ["ConclaveSimulation"], path: "Tests/Programs/QueueLoad"),
        .executableTarget(name: "SeedLoad", dependencies: ["ConclaveSimulation"], path: "Tests/Programs/SeedLoad"),
        .executableTarget(
            name: "InspectedBank",
            dependencies: ["ConclaveInspector"],
            path: "Tests/Programs/InspectedBank"
        ),
        .executableTarget(
            name: "HarnessedServer",
            dependencies: ["ConclaveCluster", "ConclaveHarness", "ConclaveRaft"],
            path: "Tests/Programs/HarnessedServer"
        ),
        .executableTarget(name: "ReadmeBank", dependencies: ["ConclaveCluster"], path: "Tests/Programs/ReadmeBank"),
        .executableTarget(
            name: "Trapping",
            dependencies: ["Conclave", "ConclaveSystem"],
            path: "Tests/Programs/Trapping"
        ),
        .executableTarget(
            name: "PlantedConclave",
            dependencies: ["ConclaveCommand", "ConclavePlantedBugs", "ConclaveRaft", "RaftCore"],
            path: "Tests/Programs/PlantedConclave"
        ),
        .executableTarget(
            name: "SupervisionScenarios",
            dependencies: ["Conclave", "ConclaveActorSimulation"],
            path: "Tests/Programs/SupervisionScenarios"
        ),
        .target(name: "StepCounter", path: "Tests/Support/StepCounter"),
        // The admission of suites, test size settings, counts of steps, and random numbers whose seed is printed.
        .target(
            name: "ConclaveTestSupport",
            dependencies: ["ConclaveSeededRandom", "StepCounter"],
            path: "Tests/Support/TestSupport"
        ),
        // Scripted scenarios for the Raft core.
        .target(
            name: "RaftScenario",
            dependencies: ["ConclavePlantedBugs", "ConclaveText", "RaftCore"],
            path: "Tests/Raft/RaftScenario"
        ),
        .target(name: "ClockTestSupport", dependencies: ["Conclave"], path: "Tests/Support/ClockTestSupport"),
        .target(
            name: "SocketTestSupport",
            dependencies: ["ClockTestSupport", "Conclave", "ConclaveNet", "ConclaveSystem"],
            path: "Tests/Support/SocketTestSupport"
        ),
        .target(
            name: "RaftTestSupport",
            dependencies: [
                "Conclave", "ConclaveNet", "ConclaveRaft", "ConclaveRaftLog", "RaftCore", "SocketTestSupport",
            ],
            path: "Tests/Support/RaftTestSupport"
        ),
        // It runs `Trapping`, which `swift test` builds anyway. A dependency would make the largest module start last.
        .testTarget(
            name: "ConclaveTests",
            dependencies: [
                "ClockTestSupport", "Conclave", "ConclaveActorSimulation", "ConclaveNet", "ConclaveSystem",
                "ConclaveTestSupport", "SocketTestSupport",
            ],
            path: "Tests/Actors/ConclaveTests"
        ),
        .testTarget(
            name: "ConclaveNetTests",
            dependencies: [
                "Conclave", "ConclaveActorSimulation", "ConclaveNet", "ConclaveSystem", "ConclaveTestSupport",
                "SocketTestSupport",
            ],
            path: "Tests/Actors/ConclaveNetTests"
        ),
        .testTarget(
            name: "RaftCoreTests",
            dependencies: ["ConclavePlantedBugs", "ConclaveTestSupport", "ConclaveText", "RaftCore", "RaftScenario"],
            path: "Tests/Raft/RaftCoreTests",
            exclude: ["Scenarios"]
        ),
        .testTarget(
            name: "RaftLogTests",
            dependencies: ["ConclaveRaftLog", "ConclaveSystem", "ConclaveTestSupport"],
            path: "Tests/Raft/RaftLogTests",
            exclude: ["Formats"]
        ),
        .testTarget(
            name: "ConclaveRaftTests",
            dependencies: [
                "ClockTestSupport", "ConclaveRaft", "ConclaveTestSupport", "RaftTestSupport", "SocketTestSupport",
            ],
            path: "Tests/Raft/ConclaveRaftTests"
        ),
        // `Scripts/test --first` waits for all that this target depends on.
        .testTarget(
            name: "FailoverTests",
            dependencies: [
                "Conclave", "ConclaveRaft", "ConclaveTestSupport", "RaftCore", "RaftTestSupport", "SocketTestSupport",
            ],
            path: "Tests/Raft/FailoverTests"
        ),
        .testTarget(
            name: "ScriptedRaftTests",
            dependencies: ["ConclaveRaft", "ConclaveSimulation", "ConclaveTestSupport", "RaftTestSupport"],
            path: "Tests/Faults/ScriptedRaftTests"
        ),
        .testTarget(
            name: "ConclaveHarnessTests",
            dependencies: [
                "Conclave", "ConclaveFaultLanguage", "ConclaveHarness", "ConclaveNet", "ConclaveRaft",
                "ConclaveSeededRandom", "ConclaveSimulation", "ConclaveSystem", "ConclaveTestSupport", "ConclaveText",
                "HarnessedServer", "RaftCore",
            ],
            path: "Tests/Faults/ConclaveHarnessTests"
        ),
        .testTarget(
            name: "ConclaveSimulationTests",
            dependencies: [
                "ClockTestSupport", "Conclave", "ConclaveActorSimulation", "ConclaveCluster", "ConclaveFaultSites",
                "ConclaveKeyValue", "ConclaveLinearizability", "ConclaveNet", "ConclavePlantedBugs", "ConclaveRaft",
                "ConclaveRaftLog", "ConclaveSimulation", "ConclaveSimulator", "ConclaveTestSupport", "ConclaveText",
                "RaftCore",
            ],
            path: "Tests/Faults/ConclaveSimulationTests"
        ),
        .testTarget(
            name: "ConclaveClusterTests",
            dependencies: [
                "Conclave", "ConclaveActorSimulation", "ConclaveBytes", "ConclaveCluster", "ConclaveClusterState",
                "ConclaveCoding", "ConclaveDistributed", "ConclaveFaultSites", "ConclaveHTTP", "ConclaveInspector",
                "ConclaveNet", "ConclavePlantedBugs", "ConclaveRaft", "ConclaveRemote", "ConclaveSimulation",
                "ConclaveSimulator", "ConclaveTestSupport", "RaftCore", "ReadmeBank", "SocketTestSupport",
            ],
            path: "Tests/Cluster/ConclaveClusterTests"
        ),
        .testTarget(
            name: "KeyValueTests",
            dependencies: ["ConclaveKeyValue", "ConclaveTestSupport"],
            path: "Tests/Store/KeyValueTests"
        ),
        .testTarget(
            name: "CommandTests",
            dependencies: [
                "ClockTestSupport", "Conclave", "ConclaveAdmin", "ConclaveCluster", "ConclaveCommand",
                "ConclaveFaultLanguage", "ConclaveHarness", "ConclaveInspector", "ConclaveKeyValue", "ConclaveLauncher",
                "ConclaveNet", "ConclavePlantedBugs", "ConclaveProgram", "ConclaveRaft", "ConclaveRaftLog",
                "ConclaveSimulation", "ConclaveSimulator", "ConclaveStoreNode", "ConclaveSystem", "ConclaveTestSupport",
                "ConclaveText", "ConclaveTorture", "RaftCore", "RaftTestSupport", "SocketTestSupport",
            ],
            path: "Tests/Commands/CommandTests"
        ),
        .testTarget(
            name: "ClusterPageTests",
            dependencies: ["ConclaveFaultLanguage", "ConclaveHTTP", "ConclaveStoreNode", "ConclaveTestSupport"],
            path: "Tests/Commands/ClusterPageTests"
        ),
        .testTarget(
            name: "ConclaveInspectorTests",
            dependencies: [
                "ConclaveCluster", "ConclaveClusterState", "ConclaveHTTP", "ConclaveInspector", "ConclaveSimulation",
                "ConclaveSystem", "ConclaveTestSupport", "SocketTestSupport",
            ],
            path: "Tests/Commands/ConclaveInspectorTests"
        ),
        .testTarget(
            name: "ActorBenchTests",
            dependencies: ["ConclaveActorBench", "ConclaveTestSupport"],
            path: "Tests/Demos/ActorBenchTests"
        ),
        .testTarget(
            name: "ConcurrencyTourTests",
            dependencies: ["Conclave", "ConclaveConcurrencyTour", "ConclaveTestSupport"],
            path: "Tests/Demos/ConcurrencyTourTests"
        ),
        .testTarget(
            name: "DemoTests",
            dependencies: [
                "ConclaveAgentsDemo", "ConclaveBankDemo", "ConclaveChatServerDemo", "ConclaveClusterDemo",
                "ConclaveDurableBankDemo", "ConclaveJobServiceDemo", "ConclaveParallelSumDemo",
                "ConclaveReplicatedAgentDemo", "ConclaveShopDemo", "ConclaveSimulatedBankDemo", "ConclaveWorkQueueDemo",
                "Conclave", "ConclaveActorSimulation", "ConclaveNet", "ConclaveRaft", "ConclaveTestSupport", "RaftCore",
            ],
            path: "Tests/Demos/DemoTests"
        ),
    ],
    swiftLanguageModes: [.v6]
)

let writtenInC = ["ConclavePageAssets", "ConclavePlatform", "ConclaveSimulationPlatform", "StepCounter"]
for target in package.targets where !writtenInC.contains(target.name) {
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
// `Scripts/test --optimized` sets this variable. Tests and demos spend their time in the libraries.
let optimizesOnlySources = Context.environment["CONCLAVE_OPTIMIZE_ONLY_SOURCES"] != nil
for target in package.targets {
    let isInSources = target.path?.hasPrefix("Sources/") == true
    guard unoptimized.contains(target.name) || optimizesOnlySources && !isInSources else { continue }
    target.swiftSettings?.append(.unsafeFlags(["-Onone"], .when(configuration: .release)))
}

extension Package {
    /// Removes all targets but these and what they need, because `swift test` builds every target.
    /// `Scripts/thread-sanitizer` calls it too.
    func keepOnly(_ names: [String]) {
        var waiting = names
        var needed: Set<String> = []
        while let name = waiting.popLast() {
            guard needed.insert(name).inserted, let target = targets.first(where: { $0.name == name }) else { continue }
            for case .byNameItem(let dependency, _) in target.dependencies { waiting.append(dependency) }
        }
        targets.removeAll { !needed.contains($0.name) }
        products.removeAll { ($0 as? Product.Executable)?.targets.allSatisfy(needed.contains) != true }
    }
}

// `Scripts/test` sets CONCLAVE_TEST_AREA to folders of `Tests`, such as Raft or Raft/RaftLogTests, separated by spaces.
if let area = Context.environment["CONCLAVE_TEST_AREA"] {
    var tests: [String] = []
    for folder in area.split(separator: " ") {
        tests += package.targets.filter { $0.isTest && "\($0.path ?? "")/".hasPrefix("Tests/\(folder)/") }.map(\.name)
    }
    package.keepOnly(tests.contains("ConclaveTests") ? tests + ["Trapping"] : tests)
}
