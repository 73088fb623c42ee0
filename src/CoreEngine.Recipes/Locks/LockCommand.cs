using System;
using System.Buffers;
using CoreEngine.IO;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Locks;

/// <summary>The second byte of a command.</summary>
internal enum LockOperation : byte
{
    Open = 1,
    Renew = 2,
    Close = 3,

    /// <summary>Ends a session, unless it was renewed after the renewal that the command names.</summary>
    Expire = 4,
    Acquire = 5,

    /// <summary>Acquires without joining the queue.</summary>
    TryAcquire = 6,

    /// <summary>Ends a request, whether it holds, waits or has not arrived yet.</summary>
    Release = 7,
    Verify = 8,
}

/// <summary>Identifies a session.</summary>
/// <param name="Id">The log index of the command that opened it, so no retry can reopen it.</param>
/// <param name="Nonce">Chosen at random by the client, to detect a key from another group or history.</param>
internal readonly record struct SessionKey(ulong Id, ulong Nonce)
{
    /// <summary>Starts the nonce of a client that notices a forced release. Its replica ID follows.</summary>
    private const ulong Mark = 0xCE4C;

    /// <summary>Null if the client would not notice a forced release.</summary>
    internal uint? Replica => Nonce >> 48 == Mark ? (uint)(Nonce >> 32) & ushort.MaxValue : null;

    internal static SessionKey New(uint? replica)
    {
        ulong random = Ambient.NextRandom();
        ulong id = replica <= ushort.MaxValue ? replica.Value : 0;
        return new(0, replica is null ? random : (Mark << 48) | (id << 32) | (random >> 32));
    }
}

/// <summary>A command of the lock table. Every command is safe to repeat or to deliver late.</summary>
/// <param name="Operation">What to do.</param>
/// <param name="Session">The session. Open has only the nonce, and Verify has none.</param>
/// <param name="Argument">The lease in milliseconds for Open, the renewal count for Expire, the fencing token for
/// Verify, and the request ID for Acquire, TryAcquire and Release.</param>
/// <param name="Name">The lock, for Acquire, TryAcquire and Verify.</param>
/// <param name="Count">The maximum number of holders, for Acquire and TryAcquire.</param>
internal readonly record struct LockCommand(
    LockOperation Operation, SessionKey Session, ulong Argument = 0, string Name = "", int Count = 0)
{
    private const byte Version = 1;

    internal bool IsValid => Operation switch
    {
        LockOperation.Open => Argument is >= LockLimits.LeaseMsMin and <= LockLimits.LeaseMsMax,
        LockOperation.Acquire or LockOperation.TryAcquire => Argument > 0 && Count > 0 && LockLimits.IsName(Name),
        LockOperation.Verify => LockLimits.IsName(Name),
        _ => Operation is > LockOperation.Open and < LockOperation.Verify,
    };

    internal static bool TryRead(ReadOnlySpan<byte> bytes, out LockCommand command)
    {
        var reader = new WireReader(bytes);
        reader.Require(reader.ReadByte() == Version);
        command = new LockCommand(
            (LockOperation)reader.ReadByte(),
            new SessionKey(reader.ReadVarint(), reader.ReadUInt64()),
            reader.ReadVarint(),
            reader.ReadString(LockLimits.NameBytesMax),
            (int)reader.ReadVarint(int.MaxValue));
        return reader.IsComplete && command.IsValid;
    }

    internal void Write(IBufferWriter<byte> writer)
    {
        writer.WriteByte(Version);
        writer.WriteByte((byte)Operation);
        writer.WriteVarint(Session.Id);
        writer.WriteUInt64(Session.Nonce);
        writer.WriteVarint(Argument);
        writer.WriteString(Name);
        writer.WriteCount(Count);
    }
}
