using System;
using System.Buffers.Binary;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Wire;
using CoreEngine.Simulation.Hosting;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Calls a replica as an application does, and checks each result against the agreed history.</summary>
/// <remarks>A write returns its position in the journal and a read returns the length. The history is therefore
/// linearizable if no call returns less than a call that had completed before it began.</remarks>
internal sealed class CheckedClients(ByzantineWorld world)
{
    /// <summary>The longest journal that a completed call has shown.</summary>
    private int _observed;

    internal ulong LastValue { get; private set; }

    internal ulong NextValue() => ++LastValue;

    /// <summary>Proposes a new command with <paramref name="padding"/> extra bytes.</summary>
    internal Task<Receipt> WriteAsync(ByzantineReplica replica, int padding = 0) =>
        WriteAsync(replica, NextValue(), default, padding);

    /// <summary>Proposes a new command that ends with the given bytes.</summary>
    internal Task<Receipt> WriteAsync(ByzantineReplica replica, ReadOnlySpan<byte> padding) =>
        ProposeAsync(replica, CommandEnvelope.Seal(NextValue(), padding), default);

    /// <param name="identity">A session sequence or key, under which the command may be sent repeatedly.</param>
    internal Task<Receipt> WriteAsync(ByzantineReplica replica, ulong value, EntryIdentity identity, int padding = 0) =>
        ProposeAsync(replica, CommandEnvelope.Seal(value, new byte[padding]), identity);

    private async Task<Receipt> ProposeAsync(ByzantineReplica replica, byte[] command, EntryIdentity identity)
    {
        // A retry takes effect with the first attempt, which may have been applied already.
        ulong value = CommandEnvelope.ValueOf(command);
        int floor = world.History.PositionOf(value) < 0 ? _observed : 0;
        byte[] reply = new byte[sizeof(long)];
        bool isPlain = identity == default;
        var terms = new ProposalTerms(identity, IsRetried: identity.Kind == EntryFlags.Session);
        replica.Wake();
        Receipt receipt = isPlain
            ? await replica.Group.ProposeAsync(command, reply).ConfigureAwait(false)
            : await replica.Group.Runtime.Inbox.ProposeMemoryAsync(terms, command, reply, default)
                .ConfigureAwait(false);
        world.Trace.Add(world.Now, TraceKind.Answered, replica.Address, value, (ulong)receipt.Outcome);
        if (!replica.IsHonest)
        {
            return receipt;
        }

        world.Count(receipt.IsRepeat ? "writes repeated" : $"writes {receipt.Outcome}");
        if (receipt.Refusal.Code is RefusalCode.LogFull or RefusalCode.InvalidCommand)
        {
            world.Count($"writes Refused with {receipt.Refusal.Code}");
        }

        world.History.Observe(replica);
        world.Check(receipt.Outcome != Outcome.Acknowledged, $"false receipt: command {value}: {receipt}");
        world.Check(
            Monitoring.ReceiptLabels.IsJustified(receipt, isSigned: true),
            $"false receipt: command {value} is {receipt.Outcome} and labelled {receipt.Guarantee}");
        if (receipt.Outcome == Outcome.Committed)
        {
            CheckCommitted(value, receipt, BinaryPrimitives.ReadInt64LittleEndian(reply), floor);
        }
        else if (receipt.Outcome == Outcome.Refused && isPlain)
        {
            world.History.Refused(value);
        }

        return receipt;
    }

    /// <summary>Reads the length of the journal linearizably.</summary>
    internal async Task<QueryResult<int>> ReadAsync(ByzantineReplica replica)
    {
        int floor = _observed;
        replica.Wake();
        QueryResult<int> result = await replica.Group.QueryAsync(
            static (JournalMachine machine, int _) => machine.Entries.Count, 0, Read.Linearizable)
            .ConfigureAwait(false);
        world.Trace.Add(world.Now, TraceKind.Read, replica.Address, result.IsGranted ? (ulong)result.Value : 0, 0);
        if (result.Point.IsGranted && replica.IsHonest)
        {
            world.Count("reads");
            world.Check(
                result.Value >= floor, $"linearizability: replica {replica.Id} read {result.Value} after {floor}");
            _observed = int.Max(_observed, result.Value);
        }

        return result;
    }

    /// <summary>Opens a session without a keep-alive timer, which would run in real time.</summary>
    internal static Task<Session> OpenSessionAsync(ByzantineReplica replica, SessionOptions options)
    {
        replica.Wake();
        return replica.Group.OpenSessionAsync(options with { KeepAlive = false }).AsTask();
    }

    private void CheckCommitted(ulong value, in Receipt receipt, long reply, int floor)
    {
        int position = world.History.PositionOf(value);
        world.Check(
            position >= 0 && world.History.Entries[position].Index == receipt.Coordinate.Index
                && (receipt.IsReplyEvicted || reply == position) && receipt.Certificate.IsValid,
            $"false receipt: command {value} is at position {position}, with the reply {reply}: {receipt}");
        world.Check(position >= floor, $"linearizability: command {value} is at {position}, before {floor}");
        _observed = int.Max(_observed, position + 1);
    }
}
