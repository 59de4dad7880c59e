// `import ConclaveSimulation` offers the simulated world and the checker, too.

@_exported public import ConclaveActorSimulation
@_exported public import ConclaveFaultLanguage
@_exported public import ConclaveLinearizability
