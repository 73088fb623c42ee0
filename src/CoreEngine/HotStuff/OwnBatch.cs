using System;
using System.Collections.Generic;
using System.Numerics;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>Decides which commands cannot get a quorum. Sets of members are bitmaps of their indexes.</summary>
/// <param name="Absent">The members that are down or do not vote.</param>
internal readonly record struct Blockade(ulong Absent, int Faults)
{
    internal bool Blocks(ulong rejectors) => rejectors != 0 && BitOperations.PopCount(rejectors | Absent) > Faults;

    /// <summary>The command is called invalid only if an honest member must have said so.</summary>
    /// <param name="hasDeadline">Its caller can set a new deadline only once it knows that this attempt is over.
    /// </param>
    internal Receipt ReceiptFor(ulong rejectors, bool hasDeadline) =>
        BitOperations.PopCount(rejectors) > Faults ? Receipts.Refused(new(RefusalCode.InvalidCommand))
        : hasDeadline ? Receipts.Refused(new(RefusalCode.LinkFull))
        : Receipts.Unknown();
}

/// <summary>One of this replica's uncommitted batches.</summary>
internal sealed class OwnBatch
{
    /// <summary>By command, the members that reject it. Null until one does.</summary>
    private ulong[]? _rejectors;

    internal ByteBuffer Body { get; } = new();

    /// <summary>One for each command, or none after the deadline.</summary>
    internal List<(ulong Correlation, bool HasIdentity)> Waiters { get; } = [];

    internal int Commands { get; set; }

    internal ulong Number { get; set; }

    internal long Deadline { get; set; }

    internal long CreatedNs { get; set; }

    /// <summary>Since when its first proposal has waited, in the queue too.</summary>
    internal long SinceNs { get; set; }

    /// <summary>The bytes of the open batches when it was created, including its own.</summary>
    internal int Backlog { get; set; }

    internal ulong Sequence { get; private set; }

    /// <summary>The members that reject some command.</summary>
    internal ulong Rejectors { get; private set; }

    internal void Signed(ulong sequence) => (Sequence, Rejectors, _rejectors) = (sequence, 0, null);

    /// <param name="commands">One byte for each command, which is not 0 if the member rejects it.</param>
    internal void Reject(int member, ReadOnlySpan<byte> commands)
    {
        Rejectors |= 1UL << member;
        _rejectors ??= new ulong[Commands];
        for (int i = 0; i < Commands; i++)
        {
            _rejectors[i] |= commands[i] == 0 ? 0 : 1UL << member;
        }
    }

    internal bool IsBlocked(Blockade cause) => _rejectors is not null && Array.Exists(_rejectors, cause.Blocks);

    /// <summary>Removes and completes the commands that are blocked, and removes those that are overdue.</summary>
    internal void RemoveBlocked(Blockade cause, GroupRuntime group)
    {
        byte[] body = Body.Written.ToArray();
        (ulong Correlation, bool HasIdentity)[] waiters = [.. Waiters];
        _ = CommandBatch.TryOpen(body, out CommandBatch batch);
        Waiters.Clear();
        Body.Clear();
        Body.Raw(body.AsSpan(..^batch.Commands.Length));
        for (int i = 0; i < waiters.Length && batch.TryRead(out EntryFlags kind, out ReadOnlySpan<byte> payload); i++)
        {
            ulong rejectors = _rejectors?[i] ?? 0;
            if (cause.Blocks(rejectors))
            {
                Receipt receipt = cause.ReceiptFor(rejectors, group.Machine is IDeadlineMachine);
                group.Proposals.Decide(waiters[i].Correlation, receipt, default);
                continue;
            }

            CommandBatch.WriteCommand(Body, kind, payload);
            Waiters.Add(waiters[i]);
        }

        Commands = Waiters.Count;
    }
}
