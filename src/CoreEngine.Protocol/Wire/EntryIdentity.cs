using System;
using System.Buffers.Binary;

namespace CoreEngine.Protocol.Wire;

/// <summary>An operation on the session table.</summary>
internal enum SessionControl : byte
{
    None = 0,

    /// <summary>
    /// Opens a session whose ID is this entry's index. The argument is its timeout in milliseconds. A nonzero session
    /// field pins it to its signer.
    /// </summary>
    Open = 1,

    /// <summary>Keeps the session open and returns its highest sequence number.</summary>
    KeepAlive = 2,

    /// <summary>Closes the session at the client's request.</summary>
    Close = 3,

    /// <summary>The leader considers the session idle. Log timestamps decide whether it expires.</summary>
    Expire = 4,

    /// <summary>Reports the outcome of the sequence in the argument, or voids it if it was not applied.</summary>
    Settle = 5,

    /// <summary>The payload is for the checkpoint ledger. It names session 0, so the table ignores it.</summary>
    Checkpoint = 6,

    /// <summary>The payload is for the release ledger, and is ignored by the table in the same way.</summary>
    Release = 7,

    /// <summary>For the clock of the idempotency keys. It names session 0, so older builds ignore it.</summary>
    Clock = 8,

    /// <summary>Drops all cached replies, and makes each member erase the log up to this entry. Raft only, from feature
    /// level 8. It names session 0.</summary>
    Erase = 9,
}

/// <summary>Identifies an entry for deduplication, or holds a session table operation. 16 or 24 bytes.</summary>
/// <remarks>
/// <see cref="EntryFlags.Session"/> alone: <c>u64 session | u64 sequence</c>.
/// <see cref="EntryFlags.SessionControl"/> alone: <c>u64 session | u64 argument | u64 control</c>. Both:
/// <c>u64 keyHigh | u64 keyLow | u32 entries | u32 seconds</c>. Little endian.
/// </remarks>
internal readonly record struct EntryIdentity(EntryFlags Kind, ulong First, ulong Second, ulong Third)
{
    internal const int BytesMax = 24;
    private const int SessionBytes = 16;
    private const ulong SweepBit = 1UL << 63;
    private const int ScaleShift = 60;
    private const ulong ScaleBits = 7UL << ScaleShift;
    private const int EarlyScaleOffset = 3;

    internal ulong Session => First;

    internal ulong Sequence => Second;

    internal SessionControl Control => Third <= byte.MaxValue ? (SessionControl)Third : SessionControl.None;

    /// <summary>The key is kept for at least this many entries.</summary>
    internal uint RetentionEntries => unchecked((uint)Third);

    /// <summary>The key is also kept for at least this many seconds of log time.</summary>
    internal uint RetentionSeconds => (uint)((Third & ~(SweepBit | ScaleBits)) >> 32);

    /// <summary>Whether a full table drops all expired keys for this one: the top bit of the seconds. The entry carries
    /// the choice so that entries written below feature level 4 replay unchanged.</summary>
    internal bool SweepsKeys => (Third & SweepBit) != 0;

    /// <summary>Whether the table drops all expired keys whenever it has doubled, and not only when it is full. Feature
    /// level 5 encodes this as a scale without the top bit, which earlier levels never write.</summary>
    internal bool SweepsEarly => !SweepsKeys && (Third & ScaleBits) != 0;

    /// <summary>The scale that the key table has at least from this entry on: the next three bits, plus an offset if it
    /// <see cref="SweepsEarly"/>. Zero below feature level 4.</summary>
    internal int KeyScale => (int)((Third & ScaleBits) >> ScaleShift) + (SweepsEarly ? EarlyScaleOffset : 0);

    internal int Bytes => BytesOf(Kind);

    internal static EntryIdentity OfSession(ulong session, ulong sequence) =>
        new(EntryFlags.Session, session, sequence, 0);

    internal static EntryIdentity OfControl(SessionControl control, ulong session, ulong argument) =>
        new(EntryFlags.SessionControl, session, argument, (ulong)control);

    internal static EntryIdentity OfKey(ulong high, ulong low, uint seconds, uint entries, bool sweeps = false) =>
        new(EntryFlags.Key, high, low, ((ulong)seconds << 32) | entries | (sweeps ? SweepBit : 0));

    /// <summary>The size of the identity in an entry with these flags.</summary>
    internal static int BytesOf(EntryFlags flags) => (flags & EntryFlags.Key) switch
    {
        EntryFlags.None => 0,
        EntryFlags.Session => SessionBytes,
        _ => BytesMax,
    };

    /// <summary>The form of feature level 4, or of level 5 if the scale needs it.</summary>
    /// <param name="prefersEarly">Use the form of level 5 for every scale that it can express.</param>
    internal EntryIdentity WithKeyScale(int scale, bool prefersEarly = false)
    {
        ulong bits = scale > (prefersEarly ? EarlyScaleOffset : (int)(ScaleBits >> ScaleShift))
            ? (ulong)(scale - EarlyScaleOffset) << ScaleShift
            : SweepBit | ((ulong)scale << ScaleShift);
        return Kind == EntryFlags.Key ? this with { Third = (Third & ~(SweepBit | ScaleBits)) | bits } : this;
    }

    internal void Write(Span<byte> target)
    {
        if (Kind == EntryFlags.None)
        {
            return;
        }

        BinaryPrimitives.WriteUInt64LittleEndian(target, First);
        BinaryPrimitives.WriteUInt64LittleEndian(target[8..], Second);
        if (Kind != EntryFlags.Session)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(target[16..], Third);
        }
    }

    /// <param name="source">At least <see cref="BytesOf"/> bytes.</param>
    internal static EntryIdentity Read(EntryFlags flags, ReadOnlySpan<byte> source)
    {
        EntryFlags kind = flags & EntryFlags.Key;
        return kind == EntryFlags.None ? default : new EntryIdentity(
            kind,
            BinaryPrimitives.ReadUInt64LittleEndian(source),
            BinaryPrimitives.ReadUInt64LittleEndian(source[8..]),
            kind == EntryFlags.Session ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(source[16..]));
    }
}
