using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>Signed messages that prove that a member of a HotStuff group broke the protocol.</summary>
public sealed class Evidence
{
    private readonly KeyRing _ring;
    private readonly byte[] _messages;

    internal Evidence(KeyRing ring, uint replica, EvidenceKind kind, ReadOnlySpan<byte> messages)
    {
        _ring = ring;
        _messages = messages.ToArray();
        Key = ring[ring.IndexOf(replica)];
        Kind = kind.ToString();
    }

    /// <summary>The faulty member's replica ID.</summary>
    public uint Replica => Key.Replica;

    /// <summary>The key that signed the messages.</summary>
    public MemberKey Key { get; }

    /// <summary>The name of the violation.</summary>
    public string Kind { get; }

    /// <summary>The <see cref="HotStuffStatus.Epoch"/> in which it happened.</summary>
    public ulong Epoch => _ring.Epoch;

    /// <summary>The first bytes of exported evidence.</summary>
    internal static ReadOnlySpan<byte> Magic => "CEEVID01"u8;

    /// <summary>Verifies exported evidence offline.</summary>
    /// <param name="bytes">The output of <see cref="ToBytes"/>.</param>
    /// <param name="keys">The keys of the group's initial members.</param>
    /// <param name="laterMembers">The keys that reconfigurations have added.</param>
    /// <returns>The evidence, or null unless it proves a violation by one of the given keys.</returns>
    public static Evidence? Verify(
        ReadOnlySpan<byte> bytes, TrustedKeys keys, params IReadOnlyList<MemberKey> laterMembers)
    {
        ArgumentNullException.ThrowIfNull(keys);
        ArgumentNullException.ThrowIfNull(laterMembers);
        Evidence? evidence = Read(bytes, keys.Scheme);
        return keys.Members.Concat(laterMembers).Any(key => key == evidence?.Key) ? evidence : null;
    }

    /// <summary>Exports the evidence for <see cref="Verify"/>.</summary>
    public byte[] ToBytes()
    {
        var buffer = new ByteBuffer();
        buffer.Raw(Magic);
        buffer.Varint(_ring.Scope.Cluster.High);
        buffer.Varint(_ring.Scope.Cluster.Low);
        buffer.Varint(_ring.Scope.Group);
        buffer.Varint(Epoch);
        _ring.Write(buffer.Take(_ring.EncodedBytes));
        buffer.Raw(_messages);
        return buffer.Written.ToArray();
    }

    /// <summary>Names the violation, the member and the epoch.</summary>
    public override string ToString() => $"{Kind} by replica {Replica} in epoch {Epoch}";

    /// <summary>Returns null unless the bytes prove a violation by one of the keys that they list.</summary>
    internal static Evidence? Read(ReadOnlySpan<byte> bytes, ISignatureScheme scheme)
    {
        var reader = new ByteReader(bytes.StartsWith(Magic) ? bytes[Magic.Length..] : default);
        if (!reader.TryVarint(out ulong high) || !reader.TryVarint(out ulong low)
            || !reader.TryVarint(out ulong group) || !reader.TryVarint(out ulong epoch)
            || !KeyRing.TryRead(scheme, new(new(high, low), group, epoch), reader.Rest, out KeyRing? ring))
        {
            return null;
        }

        ReadOnlySpan<byte> messages = reader.Rest[ring.EncodedBytes..];
        if (!Equivocation.Verify(messages, new Committee(ring, 0, null), out uint replica, out EvidenceKind kind))
        {
            return null;
        }

        return new Evidence(ring, replica, kind, messages);
    }
}
