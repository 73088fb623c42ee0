using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;
using Xunit;

namespace CoreEngine.Crypto.Tests;

internal sealed record Packet(uint From, uint To, byte[] Bytes)
{
    internal FrostMessage Kind => (FrostMessage)Bytes[0];

    internal bool HasShare => Kind == FrostMessage.Reply && Bytes.Length > FrostSigner.HeaderBytes + Commitment.Bytes;
}

/// <summary>Signers with IDs from 1 that have approved the same message, and the packets between them.</summary>
internal sealed class SigningNetwork
{
    internal const ulong Height = 10;

    private readonly FrostShare[] _shares;

    internal SigningNetwork(int count)
        : this(FrostShare.Deal([.. Enumerable.Range(1, count).Select(id => (uint)id)]))
    {
    }

    internal SigningNetwork(FrostShare[] shares)
    {
        _shares = shares;
        Array.ForEach(shares, share => Restart(share.Replica).Approve(Height, Message));
    }

    internal static byte[] Message => [.. "checkpoint"u8];

    internal Dictionary<uint, IThresholdSigner> Signers { get; } = [];

    internal List<Packet> InFlight { get; } = [];

    internal Dictionary<uint, byte[]> Signatures { get; } = [];

    internal List<uint> Blamed { get; } = [];

    internal IThresholdSigner Restart(uint id) => Signers[id] = _shares[id - 1].Start(new Host(this, id));

    internal bool Deliver(Packet packet) => Signers[packet.To].Receive(packet.From, packet.Bytes);

    /// <summary>Lets replica 1 coordinate once, delivers what the filter passes, and returns the rest.</summary>
    internal List<Packet> Run(Func<Packet, bool>? passes = null)
    {
        Signers[1].Coordinate(Height);
        List<Packet> dropped = [];
        for (int next = 0; next < InFlight.Count; next++)
        {
            Assert.InRange(next, 0, 10_000);
            if (passes?.Invoke(InFlight[next]) ?? true)
            {
                Deliver(InFlight[next]);
            }
            else
            {
                dropped.Add(InFlight[next]);
            }
        }

        InFlight.Clear();
        return dropped;
    }

    internal void AssertSigned(int replicas)
    {
        IVerifier verifier = Ed25519Scheme.Instance.Import(_shares[0].GroupKey)!;
        Assert.Equal(replicas, Signatures.Count);
        Assert.All(Signatures.Values, signature => Assert.True(verifier.Verify(Message, signature)));
    }

    private sealed class Host(SigningNetwork network, uint id) : IThresholdHost
    {
        public void Send(uint replica, ReadOnlySpan<byte> message) =>
            network.InFlight.Add(new Packet(id, replica, message.ToArray()));

        public void Signed(ulong height, ReadOnlySpan<byte> signature) => network.Signatures.Add(id, [.. signature]);

        public void Misbehaved(uint replica) => network.Blamed.Add(replica);
    }
}
