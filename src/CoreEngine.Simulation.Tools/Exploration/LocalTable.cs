using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation.Exploration;

/// <summary>A state of one replica, and how it was first reached.</summary>
internal sealed class LocalState
{
    internal required uint Replica { get; init; }

    /// <summary>The state before, and what happened in it; -1 when this one follows from <see cref="Root"/>.</summary>
    internal required int Parent { get; init; }

    internal required Input Input { get; init; }

    /// <summary>The disk of a replica that has just started; null for all other states.</summary>
    internal required DiskState? Root { get; init; }

    /// <summary>The log in memory.</summary>
    internal required int Memory { get; init; }

    /// <summary>The log on disk.</summary>
    internal required int Durable { get; init; }

    internal required ulong Term { get; init; }

    internal required ulong DurableTerm { get; init; }

    internal required Role Role { get; init; }

    internal required bool HasWrites { get; init; }

    /// <summary>The configuration in effect.</summary>
    internal required int Configuration { get; init; }

    /// <summary>Whether the state machine is restoring a snapshot.</summary>
    internal required bool IsRestoring { get; init; }

    /// <summary>The hash of the canonical form under each permutation.</summary>
    internal required ulong[] Hashes { get; init; }
}

/// <summary>The quorum behind a decision and its configuration; default if there is none.</summary>
/// <param name="Replicas">Bit r-1 stands for replica r.</param>
/// <param name="Configuration">The encoded configuration.</param>
/// <param name="Epoch">The index of its entry.</param>
internal readonly record struct Decision(ulong Replicas, int Configuration, ulong Epoch);

/// <summary>What an input does to a replica in a state.</summary>
/// <param name="Next">The state after it.</param>
/// <param name="Sent">The messages sent.</param>
/// <param name="Proof">The certificate that was produced; default when none.</param>
/// <param name="Committed">The log up to the certificate's index.</param>
/// <param name="Deciders">The voters in the certificate, if the replica may have counted them itself.</param>
/// <param name="Electors">The voters that elected the replica in this step.</param>
/// <param name="Violation">The violation, or null if there is none.</param>
/// <param name="IsIdle">Whether nothing changed and nothing was sent.</param>
/// <param name="Wrote">Whether the step wrote to disk.</param>
internal sealed record LocalStep(
    int Next,
    int[] Sent,
    CommitCertificate Proof,
    int Committed,
    Decision Deciders,
    Decision Electors,
    string? Violation,
    bool IsIdle,
    bool Wrote);

/// <summary>Caches every distinct replica state visited, and the transitions computed between them.</summary>
/// <remarks>
/// The core is deterministic, so each transition is computed once by the real code and then cached. A core cannot be
/// copied, so a state is rebuilt by replaying its inputs since the last start.
/// </remarks>
internal sealed class LocalTable(ExplorerBounds bounds, MessageTable messages, LogTable logs)
{
    private readonly List<LocalState> _states = [];
    private readonly Dictionary<string, int> _numbers = [];
    private readonly Dictionary<ulong, LocalStep> _steps = [];
    private readonly List<(int Parent, uint Code, int Next)> _reunions = [];
    private readonly CanonicalWriter _writer = new CanonicalWriter(messages.Permutations);
    private readonly Stack<Input> _path = new();

    internal int Count => _states.Count;

    /// <summary>Steps that the core was run for.</summary>
    internal int StepCount => _steps.Count;

    internal LocalState this[int state] => _states[state];

    /// <summary>A replica with an empty disk.</summary>
    internal int Start(uint replica) =>
        Find(new LocalReplica(bounds, messages, replica, new DiskState()), -1, default, isStarted: true);

    internal LocalStep Step(int state, Input input)
    {
        ulong key = ((ulong)state << 32) | input.Code;
        if (!_steps.TryGetValue(key, out LocalStep? step))
        {
            step = Compute(Rebuild(state), state, input);
            _steps.Add(key, step);
            if (_states[step.Next].Parent != state || _states[step.Next].Input != input)
            {
                _reunions.Add((state, input.Code, step.Next));
            }
        }

        return step;
    }

    /// <summary>
    /// Tests the state equivalence: a state reached by two paths must behave the same after either. Replays every known
    /// transition for a sample of such states.
    /// </summary>
    /// <param name="every">The sampling interval.</param>
    /// <returns>Steps compared, and the first difference found; null when there is none.</returns>
    internal (int Compared, string? Difference) VerifyQuotient(int every)
    {
        ILookup<int, Input> known =
            _steps.Keys.ToLookup(static key => (int)(key >> 32), static key => Input.Of((uint)(key & uint.MaxValue)));
        int compared = 0;
        for (int i = 0; i < _reunions.Count; i += every)
        {
            (int parent, uint code, int next) = _reunions[i];
            foreach (Input input in known[next])
            {
                LocalReplica other = Rebuild(parent);
                other.Run(Input.Of(code));
                LocalStep expected = Step(next, input);
                LocalStep found = Compute(other, next, input);
                compared++;
                if (found.Next != expected.Next || !found.Sent.AsSpan().SequenceEqual(expected.Sent)
                    || found.Committed != expected.Committed)
                {
                    return (compared, $"state {next} with {input} depends on how it was reached");
                }
            }
        }

        return (compared, null);
    }

    private LocalReplica Rebuild(int state)
    {
        _path.Clear();
        LocalState at = _states[state];
        while (at.Root is null)
        {
            _path.Push(at.Input);
            at = _states[at.Parent];
        }

        var replica = new LocalReplica(bounds, messages, at.Replica, at.Root.AfterCrash());
        while (_path.TryPop(out Input input))
        {
            replica.Run(input);
        }

        return replica;
    }

    private LocalStep Compute(LocalReplica replica, int state, Input input)
    {
        ulong ticket = replica.State.NextTicket;
        bool wasLeader = replica.State.Role == Role.Leader;
        replica.Run(input);
        if (replica.Violation is not null)
        {
            return new LocalStep(state, [], default, 0, default, default, replica.Violation, false, false);
        }

        string? violation = WrongConfiguration(replica);
        bool isStarted = input.Kind == InputKind.Crash || input.LosesWrites;
        int next = Find(replica, state, input, isStarted);
        int committed = 0;
        if (replica.Proof.IsValid)
        {
            LogItem[] memory = LocalEncoding.Memory(replica);
            committed = isStarted ? 0 : logs.Find(memory.AsSpan(0, (int)replica.Proof.Index));
        }

        bool leads = replica.State.Role == Role.Leader;
        AuthorityCertificate authority = replica.Core.Authority;
        bool counts = leads || replica.State.LeaderDurable > 0;
        Decision deciders = counts ? DecisionOf(replica, replica.Proof.ConfigEpoch, replica.Proof.Voters) : default;
        Decision electors = leads && !wasLeader
            ? DecisionOf(replica, authority.ConfigEpoch, authority.Voters)
            : default;

        return new LocalStep(
            next,
            [.. replica.Sent],
            isStarted ? default : replica.Proof,
            committed,
            deciders,
            electors,
            violation,
            next == state && replica.Sent.Count == 0 && violation is null,
            !isStarted && replica.State.NextTicket != ticket);
    }

    /// <summary>Checks that the active configuration is the newest one in the log or snapshot, or else the initial one
    /// (Raft S27, S40).</summary>
    private string? WrongConfiguration(LocalReplica replica)
    {
        int log = logs.Find(LocalEncoding.Memory(replica));
        int expected = logs.ConfigurationIn(log).Code;
        bool knowsFirst = bounds.Members.IsInitialMember(replica.Id) || replica.Core.Log.BaseIndex > 0;
        expected = expected == 0 && knowsFirst ? bounds.Members.Start : expected;
        int found = ConfigurationCode.Of(replica.State.Configuration);
        return found == expected
            ? null
            : $"configuration: replica {replica.Id} goes by {ConfigurationCode.Describe(found)} with "
                + logs.Describe(log);
    }

    private static Decision DecisionOf(LocalReplica replica, ulong epoch, ulong places)
    {
        Configuration? configuration = replica.Core.Log.Configurations.Find(epoch);
        return configuration is null
            ? default
            : new Decision(LocalReplica.Named(configuration, places), ConfigurationCode.Of(configuration), epoch);
    }

    private int Find(LocalReplica replica, int parent, Input input, bool isStarted)
    {
        _writer.Start(0);
        LocalEncoding.Write(_writer, replica, bounds.PreVotes);
        string key = _writer.ToKey();
        if (_numbers.TryGetValue(key, out int number))
        {
            return number;
        }

        ulong[] hashes = new ulong[messages.Permutations.Count];
        for (int i = 0; i < hashes.Length; i++)
        {
            _writer.Start(i);
            LocalEncoding.Write(_writer, replica, bounds.PreVotes);
            hashes[i] = _writer.ToHash();
        }

        number = _states.Count;
        _numbers.Add(key, number);
        _states.Add(new LocalState
        {
            Replica = replica.Id,
            Parent = parent,
            Input = input,
            Root = isStarted ? replica.Disk.AfterCrash() : null,
            Memory = logs.Find(LocalEncoding.Memory(replica)),
            Durable = logs.Find(LocalEncoding.Durable(replica.Disk)),
            Term = replica.State.Term,
            DurableTerm = replica.Disk.Term,
            Role = replica.State.Role,
            HasWrites = replica.Disk.Pending.Count > 0,
            Configuration = ConfigurationCode.Of(replica.State.Configuration),
            IsRestoring = replica.Restoring is not null,
            Hashes = hashes,
        });
        return number;
    }
}
