using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.Fuzz.Targets;

/// <summary>Feeds a HotStuff core stored records and messages. Every signature verifies, to reach all code.</summary>
/// <remarks>An input is a series of <c>u8 kind | u8 sender | u16 length | body</c>. Kinds 0 to 2 restart the core with
/// a state, a safety record or a saved block, and 3 submits a batch; the others are message types.</remarks>
internal static class HotStuffCoreTarget
{
    private static readonly CoreOptions Options = new() { BaseTimeoutNs = 30, MaxClockSkewNs = 1000 };

    private static readonly KeyRing Ring = new TrustedKeys(
        new AnySignature(), [.. Enumerable.Range(1, 4).Select(static i => SimulatedSignatures.Member((uint)i))], [])
        .CreateRing(default);

    internal static Target Create() => new("hotstuff-core", Run, Seeds()) { IsStateful = true };

    private static bool Run(ReadOnlySpan<byte> input)
    {
        var host = new Host(2, null);
        bool isAccepted = false;
        for (long now = 0; input.Length >= 4; now += 4)
        {
            int end = int.Min(4 + BinaryPrimitives.ReadUInt16LittleEndian(input[2..]), input.Length);
            if (input[0] < 3)
            {
                host.Restart(input[0], input[4..end]);
            }
            else if (input[0] == 3)
            {
                _ = host.Core.TrySubmit(input[4..end], out _);
            }
            else
            {
                isAccepted |= host.Core.Receive(input[1], (MessageType)input[0], input[4..end]) == DropReason.None;
            }

            host.Tick(now);
            host.Tick(now);
            input = input[end..];
        }

        return isAccepted;
    }

    /// <summary>What replica 2 receives and stores in a read, a commit and a failover, then the other types.</summary>
    private static byte[][] Seeds()
    {
        var network = new Queue<(uint To, byte[] Frame)>();
        Host[] hosts = [.. Enumerable.Range(1, 4).Select(i => new Host((uint)i, network))];
        List<byte> received = [];
        for (long now = 0; now < 100; now++)
        {
            _ = now is 0 or 20 && hosts[2].Core.TrySubmit([1], out _);
            received.AddRange(now is 10 && hosts[1].Core.TrySubmit([2], out _) ? Frame(3, 0, [2]) : []);
            Array.ForEach(hosts, host => host.Tick(now));
            while (network.TryDequeue(out (uint To, byte[] Frame) sent))
            {
                if (now < 20 || sent.To != 1)
                {
                    received.AddRange(sent.To == 2 ? sent.Frame : []);
                    _ = hosts[sent.To - 1].Core.Receive(
                        sent.Frame[1], (MessageType)sent.Frame[0], sent.Frame.AsSpan(4));
                }
            }
        }

        return
        [
            [.. received, .. Frame((int)MessageType.HotStuffFetch, 3, [1, .. new byte[39]])],
            [.. hosts[1].Records.SelectMany(static (record, kind) => Frame(kind, 0, record))],
            Frame((int)MessageType.HotStuffBlock, 3, hosts[1].FirstCommit),
            Frame((int)MessageType.HotStuffEvidence, 3, new byte[Equivocation.Bytes]),
        ];
    }

    private static byte[] Frame(int kind, uint sender, ReadOnlySpan<byte> body) =>
        [(byte)kind, (byte)sender, .. BitConverter.GetBytes((ushort)body.Length), .. body];

    private sealed class AnySignature : ISignatureScheme, IVerifier
    {
        public IVerifier Import(VerifyingKey key) => this;

        public bool Verify(ReadOnlySpan<byte> message, ReadOnlySpan<byte> signature) => true;
    }

    private sealed class Host(uint replica, Queue<(uint, byte[])>? network) : IHotStuffHost
    {
        private readonly Committee _committee = new(Ring, replica, SimulatedSignatures.Signer(replica));
        private HotStuffCore? _core;
        private ulong _ticket;

        public bool CanCommit => true;

        internal byte[][] Records { get; } = [[], [], []];

        internal byte[]? FirstCommit { get; private set; }

        internal HotStuffCore Core => _core ??= new(Options, _committee, this, Records[0], Records[1], [Records[2]]);

        public void Send(uint to, MessageType type, ReadOnlySpan<byte> body) =>
            network?.Enqueue((to, Frame((int)type, replica, body)));

        public void SaveBlock(ulong height, ReadOnlySpan<byte> block) => Records[2] = block.ToArray();

        public ulong SaveSafety(ReadOnlySpan<byte> record)
        {
            Records[1] = record.ToArray();
            return ++_ticket;
        }

        public bool IsValidBatch(ReadOnlySpan<byte> body) => true;

        public bool Commit(in CommittedBlock block)
        {
            Records[0] = block.State.ToArray();
            FirstCommit ??= [.. BitConverter.GetBytes((long)block.Encoded.Length), .. block.Encoded, .. block.Proof];
            return true;
        }

        public void Evidence(uint replica, EvidenceKind kind, ReadOnlySpan<byte> evidence) =>
            Invariant.Holds(evidence.Length == Equivocation.Bytes);

        public void RollbackDetected() => Core.StopVoting();

        internal void Restart(int kind, ReadOnlySpan<byte> record) => (Records[kind], _core) = (record.ToArray(), null);

        internal void Tick(long now)
        {
            Core.Persisted(_ticket);
            Core.Reads.Request(1);
            Core.Tick(now, now);
        }
    }
}
