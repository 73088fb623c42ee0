using System;
using System.Buffers.Binary;
using System.Numerics;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.Load.Cluster;

/// <summary>One caller's side of the ledger: makes its commands and checks every receipt that comes back.</summary>
/// <remarks>Used by one thread at a time; the counts may be read by any. With thousands of callers each one's memory
/// has gone from the caches when it is resumed: so it is little, and lies together.</remarks>
internal sealed class ReceiptLedger
{
    /// <summary>The last reply, then the command.</summary>
    private readonly byte[] _buffer;
    private readonly Failures _failures;
    private readonly int _quorum;
    private LineCoordinate _last;
    private ulong _lastReply;
    private ulong _sequence;
    private ulong _places;
    private long _committed;

    /// <param name="run">Tells this workload from others on the same history.</param>
    /// <param name="caller">Tells this caller from the others of the workload.</param>
    /// <param name="payload">Bytes of a command, at least 16.</param>
    /// <param name="quorum">Voters that a certificate must show.</param>
    internal ReceiptLedger(uint run, uint caller, int payload, int quorum)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(payload, 16);
        _quorum = quorum;
        _buffer = new byte[LedgerMachine.ReplyBytes + payload];
        _failures = new Failures();
        new Random(unchecked((int)caller)).NextBytes(Command);
        BinaryPrimitives.WriteUInt32LittleEndian(Command, run);
        BinaryPrimitives.WriteUInt32LittleEndian(Command[4..], caller);
    }

    internal long Committed => Volatile.Read(ref _committed);

    internal long Refused => Volatile.Read(ref _failures.Refused);

    internal long Unknown => Volatile.Read(ref _failures.Unknown);

    /// <summary>Sum of <see cref="LedgerMachine.PlaceOf"/> over the committed commands.</summary>
    internal ulong Places => Volatile.Read(ref _places);

    internal string? Violation => Volatile.Read(ref _failures.Violation);

    /// <summary>Why the last refused one was.</summary>
    internal Refusal LastRefusal => _failures.LastRefusal;

    /// <summary>The number of the command that <see cref="Next"/> made last.</summary>
    internal ulong Sequence => _sequence;

    /// <summary>Where the last committed one stands.</summary>
    internal LineCoordinate Last => _last;

    /// <summary>Where the machine's reply goes, for who has one proposal under way at a time.</summary>
    internal Memory<byte> Reply => _buffer.AsMemory(0, LedgerMachine.ReplyBytes);

    private Span<byte> Command => _buffer.AsSpan(LedgerMachine.ReplyBytes);

    /// <summary>The next receipt is of another group, so it need not follow the last one.</summary>
    internal void ChangeGroup() => (_last, _lastReply) = (default, 0);

    /// <summary>The next command, different from all others. Valid until the next call.</summary>
    internal ReadOnlySpan<byte> Next()
    {
        _sequence++;
        BinaryPrimitives.WriteUInt64LittleEndian(Command[8..], _sequence);
        return Command;
    }

    /// <summary>Takes in the receipt of the command that <see cref="Next"/> made last, with its reply in <see
    /// cref="Reply"/>.</summary>
    internal Outcome Account(in Receipt receipt)
    {
        Account(receipt, Reply.Span, _sequence);
        return receipt.Outcome;
    }

    /// <summary>Takes in the receipt of the command that <see cref="Next"/> made last.</summary>
    internal void Account(in Receipt receipt, ReadOnlySpan<byte> reply) => Account(receipt, reply, _sequence);

    /// <summary>Takes in the receipt of an earlier command.</summary>
    internal void Account(in Receipt receipt, ReadOnlySpan<byte> reply, ulong sequence)
    {
        switch (receipt.Outcome)
        {
            case Outcome.Committed:
                AccountCommitted(receipt, reply, sequence);
                break;
            case Outcome.Acknowledged:
                // Below a quorum there is neither a reply nor a certificate: the sums say nothing of it.
                Volatile.Write(ref _committed, _committed + 1);
                break;
            case Outcome.Refused:
                _failures.LastRefusal = receipt.Refusal;
                Volatile.Write(ref _failures.Refused, _failures.Refused + 1);
                break;
            default:
                Volatile.Write(ref _failures.Unknown, _failures.Unknown + 1);
                break;
        }
    }

    private void AccountCommitted(in Receipt receipt, ReadOnlySpan<byte> reply, ulong sequence)
    {
        LineCoordinate coordinate = receipt.Coordinate;
        bool isWhole = receipt.ReplyLength == LedgerMachine.ReplyBytes;
        ulong count = isWhole ? BinaryPrimitives.ReadUInt64LittleEndian(reply) : 0;
        bool rises = coordinate.Index > _last.Index
            && coordinate.LeaderEpoch >= _last.LeaderEpoch
            && count > _lastReply;
        if (!rises || !IsProven(receipt))
        {
            Volatile.Write(ref _failures.Violation, $"{receipt}, reply {count}, after {_last}, reply {_lastReply}");
        }

        _last = coordinate;
        _lastReply = count;
        BinaryPrimitives.WriteUInt64LittleEndian(Command[8..], sequence);
        Volatile.Write(ref _places, unchecked(_places + LedgerMachine.PlaceOf(coordinate.Index, Command)));
        Volatile.Write(ref _committed, _committed + 1);
    }

    private bool IsProven(in Receipt receipt) =>
        receipt.Certificate.IsValid
        && receipt.Certificate.Index >= receipt.Coordinate.Index
        && receipt.Certificate.Term >= receipt.Coordinate.LeaderEpoch
        && receipt.Certificate.Group == receipt.Coordinate.Group
        && BitOperations.PopCount(receipt.Certificate.Voters) >= _quorum;

    /// <summary>What seldom happens, apart from what always does.</summary>
    private sealed class Failures
    {
        internal long Refused;
        internal long Unknown;
        internal string? Violation;
        internal Refusal LastRefusal;
    }
}
