using System;
using System.Buffers;
using System.Buffers.Binary;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Sessions;

/// <summary>A session table at one moment, read as the bytes that <see cref="SessionTableCodec"/> describes.</summary>
/// <remarks>Created between two batches. Keys are shared with the table and encoded as they are read, which another
/// thread may do while the table changes.</remarks>
internal sealed class SessionSection
{
    private readonly ArrayBufferWriter<byte> _encoded = new();
    private readonly KeyQueue _keys;
    private readonly ReplyRing _replies;
    private readonly bool _isSigned;
    private readonly ulong? _keptAfter;
    private int _offset;
    private int _nextKey;

    /// <param name="repliesKeptAfter">If set, the bytes do not depend on the replies of entries up to this index: those
    /// are left out, and positions count from a tail that equals the ring's capacity.</param>
    internal SessionSection(SessionTable table, ulong? repliesKeptAfter = null)
    {
        (_keys, _replies) = (table.Keys.Share(), table.Keys.Replies.Share());
        (_isSigned, _keptAfter) = (table.IsSigned, repliesKeptAfter);
        uint version = _isSigned ? SessionTableCodec.SignedVersion : SessionTableCodec.Version;
        version |= table.Clock.IsRunning ? SessionTableCodec.HasClock : 0;
        version |= table.ErasedAt != 0 ? SessionTableCodec.HasErasure : 0;
        Write(version | (uint)(table.Keys.Scale << 8) | (uint)(table.Keys.ReplyScale << 16), (uint)table.Count);
        Write((uint)_keys.Count, table.SweptAt);
        Write(table.Clock.IsRunning ? [table.Clock.LastMs, table.Clock.Term] : []);
        Write(table.ErasedAt != 0 ? [table.ErasedAt] : []);
        Write(TailOf(_replies));
        for (int i = 0; i < table.Count; i++)
        {
            Write(table[i]);
        }
    }

    internal bool IsAtEnd => _offset == _encoded.WrittenCount && _nextKey == _keys.Count;

    /// <summary>Fills the target, unless the section ends first.</summary>
    /// <returns>The number of bytes written.</returns>
    internal int Read(Span<byte> target)
    {
        int filled = 0;
        while (filled < target.Length && !IsAtEnd)
        {
            if (_offset == _encoded.WrittenCount)
            {
                _encoded.ResetWrittenCount();
                _offset = 0;
                Write(_keys[_nextKey++]);
            }

            int part = int.Min(target.Length - filled, _encoded.WrittenCount - _offset);
            _encoded.WrittenSpan.Slice(_offset, part).CopyTo(target[filled..]);
            (_offset, filled) = (_offset + part, filled + part);
        }

        return filled;
    }

    private ulong TailOf(ReplyRing ring) => _keptAfter is null
        ? ring.Tail
        : (ring == _replies ? 0 : SessionNumber.HistoryPartOf(ring.Tail)) + (ulong)ring.Capacity;

    private void Write(ClientSession session)
    {
        ulong count = 0;
        foreach (ref readonly TakenSequence taken in session.Window)
        {
            count += taken.Sequence == 0 ? 0UL : 1;
        }

        WriteIfSigned(session.Signer | (session.IsPinned ? 1UL << 32 : 0));
        Write([session.Id, session.TimeoutMs, session.LastStamp, session.Highest, TailOf(session.Replies), count]);
        for (ulong back = ulong.Min(session.Highest, Limits.SessionWindow); back > 0; back--)
        {
            if (session.At(session.Highest - (back - 1)) is { Sequence: > 0 } taken)
            {
                Write(taken, session.Replies);
            }
        }
    }

    private void Write(in TakenKey key)
    {
        WriteIfSigned(key.Signer);
        Write([key.High, key.Low, key.ForgetIndex, key.ForgetMs]);
        Write(key.Taken, _replies);
    }

    private void Write(TakenSequence taken, ReplyRing ring)
    {
        bool isHeld = ring.Holds(taken.ReplyPosition) && !(taken.Index <= _keptAfter);
        if (!isHeld && _keptAfter is not null)
        {
            taken = taken.WithoutReply();
        }

        WriteIfSigned(taken.Fingerprint);
        Write([taken.Sequence, taken.Index, taken.Term]);
        Write(taken.Checksum, taken.ReplyChecksum);
        Write(isHeld ? TailOf(ring) - (ring.Tail - taken.ReplyPosition) : taken.ReplyPosition);
        Write((uint)taken.ReplyLength, isHeld ? 1U : 0);
        if (isHeld)
        {
            ring.CopyTo(taken.ReplyPosition, _encoded.GetSpan(taken.ReplyLength)[..taken.ReplyLength]);
            _encoded.Advance(taken.ReplyLength);
        }
    }

    private void WriteIfSigned(ulong value) => Write(_isSigned ? [value] : []);

    private void Write(uint first, uint second) => Write(first | ((ulong)second << 32));

    private void Write(params ReadOnlySpan<ulong> values)
    {
        foreach (ulong value in values)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(_encoded.GetSpan(sizeof(ulong)), value);
            _encoded.Advance(sizeof(ulong));
        }
    }
}
