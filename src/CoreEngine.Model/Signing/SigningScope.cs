using System;
using System.Buffers.Binary;

namespace CoreEngine.Model.Signing;

/// <summary>What a signature asserts. A signature is never valid in another domain.</summary>
internal enum SignatureDomain : byte
{
    Possession = 1,
    Proposal = 2,
    Vote = 3,
    Timeout = 4,
    Batch = 5,
    Checkpoint = 6,
    ThresholdCheckpoint = 7,
    Membership = 8,
    Session = 9,
    Handover = 10,
    KeyGeneration = 11,
    Outcome = 12,
    Read = 13,
}

/// <summary>Where a signature is valid. Every signed message starts with its domain and scope.</summary>
internal readonly record struct SigningScope(ClusterId Cluster, ulong Group, ulong Epoch)
{
    internal const int PrefixBytes = 48;

    /// <summary>Longer content is signed through its digest.</summary>
    internal const int PayloadBytesMax = 336;

    internal const int MessageBytesMax = PrefixBytes + PayloadBytesMax;

    /// <summary>Writes the bytes that are signed and returns their length.</summary>
    internal int Encode(SignatureDomain domain, ReadOnlySpan<byte> payload, Span<byte> target)
    {
        Invariant.Holds(payload.Length <= PayloadBytesMax);
        "CoreEngine sig1"u8.CopyTo(target);
        target[15] = (byte)domain;
        Cluster.Write(target[16..]);
        BinaryPrimitives.WriteUInt64LittleEndian(target[32..], Group);
        BinaryPrimitives.WriteUInt64LittleEndian(target[40..], Epoch);
        payload.CopyTo(target[PrefixBytes..]);
        return PrefixBytes + payload.Length;
    }
}
