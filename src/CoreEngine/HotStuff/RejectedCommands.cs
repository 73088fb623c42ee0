using System;
using System.Buffers.Binary;
using System.Linq;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>Finds the commands that too few validators accept, and withdraws them so that later ones commit.</summary>
/// <remarks>A rejection has the batch's sequence in its header, and <c>u64 epoch</c> and a byte for each command as its
/// body.</remarks>
internal sealed class RejectedCommands(
    ShardContext shard, GroupRuntime group, GroupLinks links, OwnBatches batches, Consensus consensus)
{
    private const string Remedy = "ValidateCommand may differ between members; propose a new kind of command only "
        + "after all of them accept it";

    private readonly ByteBuffer _rejection = new();
    private long _nextLogNs;

    /// <summary>Passes a batch to the core, and tells its origin which commands are overdue or invalid.</summary>
    internal DropReason ReceiveBatch(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (consensus.IsTimely is not null && TryReject(header, body, consensus.IsTimely))
        {
            return DropReason.Stale;
        }

        DropReason reason = consensus.Receive(header, body);
        if (reason == DropReason.Malformed && group.Options.Byzantine!.ValidateCommand is { } validator
            && TryReject(header, body, validator))
        {
            Log($"this replica rejects a command from replica {header.From}");
        }

        return reason;
    }

    internal DropReason ReceiveRejection(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        int member = consensus.Ring.IndexOf(header.From);
        if (!BinaryPrimitives.TryReadUInt64LittleEndian(body, out ulong epoch) || epoch != consensus.Ring.Epoch
            || member < 0 || batches.Find(header.Sequence) is not { } batch || Contains(batch.Rejectors, member))
        {
            return DropReason.Stale;
        }

        if (body.Length != sizeof(ulong) + batch.Commands)
        {
            return DropReason.Malformed;
        }

        batch.Reject(member, body[sizeof(ulong)..]);
        WithdrawIfBlocked();
        return DropReason.None;
    }

    /// <summary>An overdue batch is withdrawn too, because faulty members reject in silence.</summary>
    internal void WithdrawIfBlocked()
    {
        if (batches.Withdrawable.IsEmpty || !links.HasQuorum)
        {
            return;
        }

        KeyRing ring = consensus.Ring;
        ulong absent = 0;
        for (int member = 0; member < ring.Count; member++)
        {
            absent |= consensus.IsDown(ring[member].Replica) ? 1UL << member : 0;
        }

        var cause = new Blockade(absent, ring.Faults);
        if (FindObstacle(cause) is { } batch && batches.TryWithdraw(consensus.Core, cause))
        {
            Log(batch.IsBlocked(cause)
                ? $"withdrawing a command that replicas {NamesOf(batch.Rejectors)} reject"
                : "withdrawing commands that did not commit within ProposalTimeout. If no replica was down or slow");
        }
    }

    private bool TryReject(in FrameHeader header, ReadOnlySpan<byte> body, Func<ReadOnlySpan<byte>, bool> validator)
    {
        if (body.Length < BatchHeader.Bytes || new BatchHeader(body).Origin != consensus.Ring.IndexOf(header.From)
            || !CommandBatch.TryOpen(body[BatchHeader.Bytes..], out CommandBatch batch))
        {
            return false;
        }

        _rejection.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(_rejection.Take(sizeof(ulong)), header.KeyEpoch);
        while (batch.TryRead(out EntryFlags kind, out ReadOnlySpan<byte> payload))
        {
            _rejection.Take(1)[0] = CommandBatch.IsAccepted(validator, kind, payload) ? (byte)0 : (byte)1;
        }

        bool isRejected = _rejection.Written[sizeof(ulong)..].Contains((byte)1);
        _ = isRejected && links.Send(
            header.From, MessageType.HotStuffRejection, new BatchHeader(body).Sequence, _rejection.Written);
        return isRejected;
    }

    /// <summary>A batch holds up earlier ones too, because a leader that accepts it puts them into one block.</summary>
    private OwnBatch? FindObstacle(Blockade cause)
    {
        foreach (OwnBatch batch in batches.Withdrawable)
        {
            if (batch.Commands > 0 && (batch.IsBlocked(cause) || batch.Deadline <= shard.Now))
            {
                return batch;
            }
        }

        return null;
    }

    private static bool Contains(ulong members, int member) => ((members >> member) & 1) != 0;

    private string NamesOf(ulong members) => string.Join(
        ", ", consensus.Ring.Members.Where((_, i) => Contains(members, i)).Select(static key => key.Replica));

    private void Log(string what)
    {
        if (shard.Now >= _nextLogNs)
        {
            _nextLogNs = shard.Now + shard.ProposalTimeoutNs;
            string cause = consensus.IsTimely is null ? Remedy : $"a write has passed its deadline, or {Remedy}";
            group.Context.Report(LogEvent.ValidatorsDisagree, $"{what}: {cause}");
        }
    }
}
