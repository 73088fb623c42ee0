using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>The control group of a <see cref="SyncWorld"/>: one log that never forgets, reached by whoever can talk to
/// a majority.</summary>
internal sealed class ControlDesk
{
    private const uint Document = 1;
    private readonly SyncWorld _world;
    private ControlState _state = new();

    internal ControlDesk(SyncWorld world, int count)
    {
        _world = world;
        var members = new ControlMember[count];
        for (int i = 0; i < count; i++)
        {
            members[i] = new ControlMember((uint)i + 1, 1);
        }

        _ = _state.Apply(1, ControlCommand.Members(1, members));
    }

    /// <summary>What replicas have said to people.</summary>
    internal List<string> Said { get; } = [];

    /// <summary>Commands that it has decided.</summary>
    internal ulong Index => _state.Index;

    internal byte[] Save()
    {
        var written = new ByteBuffer();
        _state.Write(written);
        return written.Written.ToArray();
    }

    /// <summary>Its log is what it was then: more members have lost theirs than it can do without.</summary>
    internal void Forget(byte[] saved) => Xunit.Assert.True(ControlState.TryRead(saved, out _state));

    internal ControlClient KeeperOf(SyncNode node)
    {
        var options = new ControlClientOptions(
            Document,
            "document",
            node.Id,
            Incarnation: node.Id,
            BootId: (uint)_world.Random.Between(1, uint.MaxValue),
            ReportNs: 50 * SyncWorld.Ms,
            HeartbeatNs: 20 * SyncWorld.Ms,
            ElectionMaxNs: 100 * SyncWorld.Ms);
        return new ControlClient(new Port(this, node), options);
    }

    public override string ToString() => string.Join(", ", _state.Find(Document)?.Fences.Select(
        static fence => $"{fence.Actor} ends at {fence.Final} ({fence.FinalIndex})") ?? []);

    /// <summary>It covers what all have had, and all that counts of retired actors.</summary>
    internal bool HasAll(VersionVector vector)
    {
        ControlDocument? document = _state.Find(Document);
        return document is null || (vector[0] >= document.Strict.Last
            && Vectors.Covers(vector.Sequences, document.Cut.Vector)
            && document.Fences.All(fence => fence.FinalIndex != 0 && vector[fence.Actor] >= fence.Final));
    }

    private bool IsReached(SyncNode node)
    {
        int linked = _world.Nodes.Count(other => other == node || _world.IsUp(node.Id, other.Id));
        return node.IsUp && linked > _world.Nodes.Count / 2;
    }

    /// <summary>A replica's part of it: it hears of the others' commands as long as it is reached.</summary>
    private sealed class Port(ControlDesk desk, SyncNode node) : IControlPort
    {
        private ControlState _heard = new();
        private byte[]? _asked;
        private (ControlReply Reply, ulong Index)? _answer;
        private readonly int _life = node.Life;

        public long Now => desk._world.Now;

        public DocumentState State => node.State;

        public ControlState Control
        {
            get
            {
                if (_heard.Index < desk._state.Index && desk.IsReached(node))
                {
                    Xunit.Assert.True(ControlState.TryRead(desk.Save(), out _heard));
                }

                return _heard;
            }
        }

        public ulong Appended => node.Appended;

        public ulong Applied => node.Applied;

        public bool IsRequesting => _asked is not null;

        public long ReplyByNs => IsRequesting ? desk._world.Now + (5 * SyncWorld.Ms) : long.MaxValue;

        public bool MayReply() => desk.IsReached(node);

        public void Request(byte[] command)
        {
            _asked = command;
            _answer = null;
            Send();
        }

        public bool TryTakeReply(out ControlReply reply, out ulong index)
        {
            (reply, index) = _answer ?? default;
            bool isThere = _answer is not null;
            _asked = isThere ? null : _asked;
            _answer = null;
            return isThere;
        }

        public bool TryPropose(ReadOnlySpan<byte> command)
        {
            node.Propose(command);
            return true;
        }

        public void Log(string text) => desk.Said.Add(text);

        public void Stop(string reason) => Xunit.Assert.Fail(reason);

        /// <summary>Until it is decided, as the real one.</summary>
        private void Send() => desk._world.At(desk._world.Random.Between(SyncWorld.Ms, 10 * SyncWorld.Ms), () =>
        {
            if (node.Life != _life)
            {
                return;
            }

            if (desk.IsReached(node))
            {
                ulong index = desk._state.Index + 1;
                _answer = (desk._state.Apply(index, _asked), index);
                node.Turn();
            }
            else
            {
                Send();
            }
        });
    }
}
