using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.IO.Log;

namespace CoreEngine.IO.Transport;

/// <summary>Connects the shards of engines in one process through bounded queues. Thread-safe.</summary>
internal sealed class MemoryNetwork
{
    private const int LaneBytesMax = 16 * 1024 * 1024;
    private const int FrameOverheadBytes = 64;

    private readonly Lock _gate = new();
    private readonly List<Endpoint> _endpoints = [];
    private HashSet<uint> _separated = [];

    /// <summary>Connects a shard to the same shard of all other replicas, until it disposes the result.</summary>
    internal ITransport Attach(LogIdentity identity, int shard, Action wake)
    {
        lock (_gate)
        {
            var endpoint = new Endpoint(this, identity, shard, wake);
            _endpoints.Add(endpoint);
            UpdateLinks();
            return endpoint;
        }
    }

    /// <summary>Separates these replicas from the rest, in place of any earlier partition.</summary>
    internal void Partition(IEnumerable<uint> replicas)
    {
        lock (_gate)
        {
            _separated = [.. replicas];
            UpdateLinks();
        }
    }

    private void UpdateLinks()
    {
        foreach (Endpoint one in _endpoints)
        {
            one.SetLinks(_endpoints.FindAll(other => other != one && other.Shard == one.Shard
                && _separated.Contains(other.Identity.Replica) == _separated.Contains(one.Identity.Replica)));
        }
    }

    private sealed class Endpoint(MemoryNetwork network, LogIdentity identity, int shard, Action wake) : ITransport
    {
        private readonly Queue<(FrameHeader Header, Lane Lane, byte[] Body)> _frames = new();
        private readonly Queue<LinkEvent> _events = new();
        private readonly int[] _laneBytes = new int[2];
        private List<Endpoint> _links = [];

        public string Description => "network in memory";

        internal LogIdentity Identity => identity;

        internal int Shard => shard;

        public bool TrySend(
            uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
        {
            lock (network._gate)
            {
                return _links.Find(link => link.Identity.Replica == peer) is { } target
                    && target.TryDeliver(header, lane, [.. body, .. records]);
            }
        }

        public void Flush()
        {
            // TrySend has already delivered the frames.
        }

        public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
        {
            lock (network._gate)
            {
                // A frame must not overtake the event that announces its sender.
                bool hasFrame = _events.Count == 0 && _frames.Count > 0;
                (header, Lane lane, byte[] bytes) = hasFrame ? _frames.Dequeue() : default;
                body = bytes;
                _laneBytes[(int)lane] -= hasFrame ? body.Length + FrameOverheadBytes : 0;
                return hasFrame;
            }
        }

        public bool TryReceiveEvent(out LinkEvent change)
        {
            lock (network._gate)
            {
                return _events.TryDequeue(out change);
            }
        }

        public void Dispose()
        {
            lock (network._gate)
            {
                _links = [];
                _ = network._endpoints.Remove(this);
                network.UpdateLinks();
            }
        }

        internal void SetLinks(List<Endpoint> links)
        {
            foreach (Endpoint peer in _links.Except(links).Concat(links.Except(_links)))
            {
                _events.Enqueue(new LinkEvent(peer.Identity.Replica, links.Contains(peer), peer.Identity.Incarnation));
            }

            _links = links;
            wake();
        }

        private bool TryDeliver(in FrameHeader header, Lane lane, byte[] body)
        {
            if (_laneBytes[(int)lane] >= LaneBytesMax)
            {
                return false;
            }

            _laneBytes[(int)lane] += body.Length + FrameOverheadBytes;
            _frames.Enqueue((header, lane, body));
            wake();
            return true;
        }
    }
}
