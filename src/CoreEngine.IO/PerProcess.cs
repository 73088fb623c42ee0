using System;
using System.Runtime.CompilerServices;

namespace CoreEngine.IO;

/// <summary>An object that all engines of a process share. Each simulation gets its own, so that none waits for
/// another. Thread-safe.</summary>
internal sealed class PerProcess<T>(Func<T> create)
    where T : class
{
    private readonly Lazy<T> _ofProcess = new(create);
    private readonly ConditionalWeakTable<IEnvironment, T> _ofSimulations = [];

    internal T Value =>
        Ambient.Simulation is { } simulation ? _ofSimulations.GetValue(simulation, _ => create()) : _ofProcess.Value;
}
