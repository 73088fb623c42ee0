using System;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>
/// Runs your state machine in simulated clusters: real loops, logs, recovery and consensus, in virtual time,
/// under crashes, power cuts, partitions, pauses and failing disks drawn from each seed; checked at every step.
/// </summary>
/// <remarks>
/// It detects diverging replicas (from clocks, randomness or hash order in <c>Apply</c>), an
/// exception or a broken invariant, and reports the seed to replay. Immutable; <see cref="Run"/> may be called
/// from several threads.
/// </remarks>
/// <typeparam name="TMachine">The application's state machine.</typeparam>
public sealed record MachineSimulation<TMachine>
    where TMachine : class, IStateMachine
{
    /// <summary>Creates an empty state machine: called at every start of a replica, from several threads when
    /// <see cref="Jobs"/> is above 1.</summary>
    public required Func<TMachine> Machine { get; init; }

    /// <summary>
    /// Generates the next command. All randomness must come from the argument, or a seed does not replay.
    /// </summary>
    public required Func<Prng, byte[]> Command { get; init; }

    /// <summary>Called after each applied batch. Returns a description of the violation, or null.</summary>
    public Func<TMachine, string?>? Invariant { get; init; }

    /// <summary>The first seed.</summary>
    public ulong FirstSeed { get; init; } = 1;

    /// <summary>The number of seeds. Each runs a separate cluster.</summary>
    public int Seeds { get; init; } = 100;

    /// <summary>Virtual time under faults for each seed; then a quorum is healed and must make progress.</summary>
    public TimeSpan Faults { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The number of seeds to run in parallel.</summary>
    public int Jobs { get; init; } = 1;

    /// <summary>Runs every seed, or until one fails.</summary>
    /// <returns>What was run, and the lowest failed seed if any. The same seeds give the same report.</returns>
    /// <exception cref="ArgumentOutOfRangeException">Seeds, jobs or faults are not positive.</exception>
    /// <exception cref="AggregateException"><see cref="Machine"/> or <see cref="Command"/> threw, or the state machine
    /// is a replicated class that is not deterministic. <c>HostSimulation</c> takes those.</exception>
    public SimulationReport Run()
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(Seeds);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(Jobs);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(Faults, TimeSpan.Zero);
        var results = new SeedResult?[Seeds];

        // A break still runs every seed below the failed one: the report does not depend on how threads interleave.
        var options = new ParallelOptions { MaxDegreeOfParallelism = Jobs };
        Parallel.For(
            0,
            Seeds,
            options,
            static () => new SimulationMemory(),
            (i, loop, memory) =>
            {
                results[i] = RunSeed(unchecked(FirstSeed + (ulong)i), memory);
                if (results[i]!.Failure is not null)
                {
                    loop.Break();
                }

                return memory;
            },
            static memory => memory.Dispose());
        return SimulationReport.Of(results);
    }

    /// <summary>Here every replica would run each command, which tests nothing that such a class does in a group.
    /// </summary>
    private static TMachine RequireDeterministic(TMachine machine) =>
        machine is not Apply.ITypedMachine { Rows: not null } ? machine : throw new NotSupportedException(
            $"{typeof(TMachine).Name} runs its commands at the leader, and MachineSimulation runs them on every "
            + "replica. Use HostSimulation, or mark the class with [Replicated(Deterministic = true)].");

    private SeedResult RunSeed(ulong seed, SimulationMemory memory) => Simulator.Run(new SimulatorOptions
    {
        Seed = seed,
        FaultsNs = Faults.Ticks * 100,
        Machine = () => new Hosting.HostedMachine<TMachine>(RequireDeterministic(Machine()), Invariant),
        Command = Command,
        Memory = memory,
    });
}
