using System;
using System.Buffers.Binary;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>The state that must be durable before a signed message leaves.</summary>
/// <remarks>
/// Layout: <c>u64 epoch | u64 boot count | u64 led term | u64 stopped | last vote | last timeout | QC | TC</c>.
/// </remarks>
internal sealed class SafetyRecord(CoreOptions options, Committee committee, IHotStuffHost host)
{
    private const int HeaderBytes = 32;
    private const ulong MaxBoot = long.MaxValue >> BatchHeader.CounterBits;

    private readonly ByteList _buffer = new();
    private ulong _firstTicket;
    private ulong _durableTicket;
    private bool _isStopUnsaved;

    internal SafetyRules Rules { get; } = new(options.RoundsPerLeader);

    internal Certificate HighQC { get; } = new(SignatureDomain.Vote);

    /// <summary>Persisted because it may be the only proof of the term in which this replica then timed out.</summary>
    internal Certificate HighTC { get; } = new(SignatureDomain.Timeout);

    /// <summary>Higher than that of every earlier core of this replica that sent a batch in this epoch.</summary>
    internal ulong Boot { get; private set; } = 1;

    internal bool IsVoting { get; private set; } = committee.CanSign;

    /// <summary>Loads a record. One that is invalid or from a later epoch disables voting and is kept.</summary>
    internal void Restore(ReadOnlySpan<byte> record)
    {
        bool isObsolete = record.Length >= HeaderBytes && Word(record, 0) < committee.Ring.Epoch;
        if (!record.IsEmpty && !isObsolete && !TryRead(record))
        {
            IsVoting = false;
            HighQC.Reset(default);
            HighTC.Reset(default);
        }
    }

    /// <returns>The ticket to wait for.</returns>
    internal ulong Save()
    {
        _buffer.Clear().Append(committee.Ring.Epoch);
        _buffer.Append(Boot);
        _buffer.Append(Rules.LedTerm);
        _buffer.Append(IsVoting ? 0UL : 1UL);
        Rules.LastVote.Write(_buffer.Extend(Statement.Bytes));
        Rules.LastTimeout.Write(_buffer.Extend(Statement.Bytes));
        HighQC.WriteTo(_buffer);
        HighTC.WriteTo(_buffer);
        ulong ticket = host.SaveSafety(_buffer.Span);
        _firstTicket = _firstTicket == 0 ? ticket : _firstTicket;
        return ticket;
    }

    internal void Persisted(ulong ticket) => _durableTicket = ulong.Max(_durableTicket, ticket);

    /// <summary>Whether a save is durable. Starts this core's first save if there was none: the new boot count, and
    /// a record that was restored from memory, must be durable before anything signed is sent.</summary>
    internal bool EnsureDurable(ulong ticket = 0) =>
        ulong.Max(ticket, _firstTicket == 0 ? Save() : _firstTicket) <= _durableTicket;

    /// <summary>Starts a boot without a restart. Half of the counts are kept for restarts.</summary>
    internal bool TryRaiseBoot()
    {
        if (Boot >= MaxBoot / 2)
        {
            return false;
        }

        Boot++;
        _firstTicket = 0;
        return true;
    }

    internal void StopVoting()
    {
        _isStopUnsaved |= IsVoting;
        IsVoting = false;
    }

    internal void SaveIfStopped()
    {
        if (_isStopUnsaved)
        {
            _isStopUnsaved = false;
            _ = Save();
        }
    }

    private static ulong Word(ReadOnlySpan<byte> record, int index) =>
        BinaryPrimitives.ReadUInt64LittleEndian(record[(index * sizeof(ulong))..]);

    private bool TryRead(ReadOnlySpan<byte> record)
    {
        if (record.Length < HeaderBytes || Word(record, 0) != committee.Ring.Epoch || Word(record, 1) >= MaxBoot)
        {
            return false;
        }

        ReadOnlySpan<byte> rest = record[HeaderBytes..];
        if (!Statement.TryRead(ref rest, out Statement vote) || !Statement.TryRead(ref rest, out Statement timeout)
            || !HighQC.TryRead(ref rest, committee) || !HighTC.TryRead(ref rest, committee) || !rest.IsEmpty)
        {
            return false;
        }

        Boot = Word(record, 1) + 1;
        Rules.Restore(vote, timeout, Word(record, 2));
        IsVoting &= Word(record, 3) == 0;
        return true;
    }
}
