using System;
using System.Runtime.CompilerServices;
using System.Threading;

namespace CoreEngine.IO;

/// <summary>An object that all engines of a process share. Each simulation gets its own, so that none waits for
/// another. Thread-safe.</summary>
internal sealed class PerProcess<T>(Func<T> create)
    where T : class
{
    private readonly ConditionalWeakTable<IEnvironment, object> _ofSimulations = [];
    private T? _ofProcess;
    private object? _gate;

    internal T Value => Ambient.Simulation is { } simulation
        ? (T)_ofSimulations.GetOrAdd(simulation, static (_, make) => make(), create)
        : LazyInitializer.EnsureInitialized(ref _ofProcess, ref _gate, create);
}
