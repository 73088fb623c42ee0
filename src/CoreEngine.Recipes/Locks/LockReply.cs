using System;
using System.Buffers.Binary;

namespace CoreEngine.Recipes.Locks;

/// <summary>The first byte of a reply.</summary>
internal enum LockStatus : byte
{
    /// <summary>There is no decision yet: repeat the command. No replica stores this reply.</summary>
    Unknown = 0,

    /// <summary>The value is the session ID after Open, and the fencing token after a grant.</summary>
    Ok = 1,
    Queued = 2,
    Busy = 3,

    /// <summary>The request neither holds nor waits, and never will. Use a higher request ID.</summary>
    Superseded = 4,
    NoSession = 5,
    ForeignToken = 6,
    StaleToken = 7,

    /// <summary>The value is the count in use.</summary>
    CountMismatch = 8,
    LimitReached = 9,
    Malformed = 10,

    /// <summary>Repeating the command here cannot succeed. No replica stores this reply.</summary>
    Unavailable = 11,
}

/// <summary>The outcome of a <see cref="LockCommand"/>.</summary>
/// <param name="Status">What happened.</param>
/// <param name="Value">Depends on the status.</param>
/// <param name="Detail">A message from the transport, which replaces the usual one.</param>
internal readonly record struct LockReply(LockStatus Status, long Value = 0, string? Detail = null)
{
    internal const int Bytes = 1 + sizeof(long);

    internal LockRefusal Refusal => Status switch
    {
        LockStatus.Ok => LockRefusal.None,
        LockStatus.CountMismatch => LockRefusal.CountMismatch,
        LockStatus.ForeignToken => LockRefusal.ForeignToken,
        LockStatus.StaleToken => LockRefusal.StaleToken,
        LockStatus.LimitReached => LockRefusal.LimitReached,
        _ => LockRefusal.Unavailable,
    };

    internal string Message => Detail ?? Status switch
    {
        LockStatus.Busy => "The lock is taken. Wait for it, or retry later.",
        LockStatus.Superseded =>
            "The request has ended, or the session has used a higher request ID. Use a new, higher ID.",
        LockStatus.NoSession => "The session has expired or was closed, and its locks are lost. Open a new one.",
        LockStatus.ForeignToken =>
            "The token belongs to another lock, session or group. Use the token that this one returned.",
        LockStatus.StaleToken => "No current holder has the fencing token. Acquire the lock again.",
        LockStatus.CountMismatch =>
            $"The name is in use with the count {Value}. Use that count, or wait until nobody holds or awaits it.",
        LockStatus.LimitReached =>
            $"The group has {LockLimits.SessionsMax} sessions, or {LockLimits.RequestsMax} holders and waiters. "
            + "Release some, or spread the locks over more groups.",
        LockStatus.Malformed => "The group cannot read the command. Run the same version on all replicas.",
        _ => "The lock group did not answer in time. Check that a majority of its replicas is up, and retry.",
    };

    internal static LockReply Read(ReadOnlySpan<byte> bytes) =>
        new((LockStatus)bytes[0], BinaryPrimitives.ReadInt64LittleEndian(bytes[1..]));

    internal void Write(Span<byte> bytes)
    {
        bytes[0] = (byte)Status;
        BinaryPrimitives.WriteInt64LittleEndian(bytes[1..], Value);
    }
}
