using System;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>The network's fault rates and delays, random or scripted.</summary>
internal sealed record NetworkFaults(
    int LossPercent = 0,
    int DuplicatePercent = 0,
    long DelayMinNs = 20_000,
    long DelayMaxNs = 200_000,
    int SlowPercent = 0,
    long SlowMaxNs = 1);

/// <summary>Observes every frame when it is sent.</summary>
internal interface IFrameWatcher
{
    /// <param name="body">Valid during the call.</param>
    void OnSent(in FrameHeader header, ReadOnlySpan<byte> body);

    /// <summary>Called just before a frame is delivered. Does nothing by default.</summary>
    void OnDelivered(in FrameHeader header)
    {
    }
}

/// <summary>What a script does with a frame.</summary>
internal enum FrameFate
{
    Pass = 0,

    Drop,

    /// <summary>Kept until the script delivers it.</summary>
    Hold,
}

/// <summary>Decides what happens to each frame when it is sent.</summary>
/// <param name="body">Valid during the call.</param>
internal delegate FrameFate FrameFilter(in FrameHeader header, ReadOnlySpan<byte> body);

/// <summary>
/// Carries frames between simulated replicas in virtual time: delayed, lost, duplicated, reordered, partitioned in one
/// direction or both.
/// </summary>
/// <remarks>Each direction of each link has its own RNG, so traffic on one does not affect the others.</remarks>
internal sealed class SimulatedNetwork(ulong seed, int replicas, Func<long> clock, Trace trace)
{
    private const int FramesKeptMax = 4096;

    private readonly SortedDictionary<uint, SimulatedTransport> _ends = [];
    private readonly SimulatedLink[] _links = MakeLinks(seed, replicas);
    private readonly Stack<SimulatedFrame> _free = new();

    internal NetworkFaults Faults { get; set; } = new();

    /// <summary>Links whose delay is scripted, in nanoseconds, in place of the drawn one.</summary>
    internal Dictionary<(uint From, uint To), long> Delays { get; } = [];

    /// <summary>If set before the first replica joins, it carries the frames, and no fault of this class applies.
    /// </summary>
    internal RealLinks? Real { get; set; }

    internal IFrameWatcher? Watcher { get; set; }

    /// <summary>A script's filter for frames that are not partitioned or lost; null for none.</summary>
    internal FrameFilter? Filter { get; set; }

    /// <summary>Frames that the filter held, oldest first.</summary>
    internal List<SimulatedFrame> Held { get; } = [];

    internal long Delivered { get; private set; }

    /// <summary>The number of connections rejected by either end.</summary>
    internal long Refused { get; private set; }

    /// <summary>Every frame takes up to this much longer, so that many overtake others; 0 for none.</summary>
    internal long ScatterNs { get; set; }

    internal long Now => clock();

    /// <summary>Links a replica with every other, as the handshake of the real transport would.</summary>
    /// <param name="admits">Whether it accepts a peer ID and incarnation. Both ends of a link must accept.</param>
    internal SimulatedTransport Join(uint replica, ulong incarnation, Func<uint, ulong, bool> admits)
    {
        var end = new SimulatedTransport(this, replica, incarnation, admits);
        foreach (SimulatedTransport other in _ends.Values)
        {
            if (!end.TryLink(other))
            {
                Refused++;
                continue;
            }

            other.Links.Enqueue(new LinkEvent(replica, true, incarnation));
            end.Links.Enqueue(new LinkEvent(other.Replica, true, other.Incarnation));
        }

        _ends[replica] = end;
        return end;
    }

    /// <summary>Drops all in-flight frames of a type.</summary>
    internal void Forget(byte type)
    {
        foreach (SimulatedTransport end in _ends.Values)
        {
            end.Forget(header => header.Type == type);
        }
    }

    /// <summary>Retries rejected connections after a replica's set of accepted peers changes, as real transports do
    /// periodically.</summary>
    internal void Redial(uint replica)
    {
        foreach (uint other in _ends.Keys)
        {
            Connect(replica, other);
        }
    }

    /// <summary>Links two replicas, if both run and admit each other.</summary>
    internal void Connect(uint a, uint b)
    {
        if (a != b && _ends.TryGetValue(a, out SimulatedTransport? end)
            && _ends.TryGetValue(b, out SimulatedTransport? other) && !end.IsLinked(b) && end.TryLink(other))
        {
            other.Links.Enqueue(new LinkEvent(a, true, end.Incarnation));
            end.Links.Enqueue(new LinkEvent(b, true, other.Incarnation));
        }
    }

    /// <summary>Takes a link down. On real links, the frames in flight are lost with it.</summary>
    internal void Disconnect(uint a, uint b)
    {
        Real?.Close(a, b);
        foreach ((uint at, uint peer) in (ReadOnlySpan<(uint, uint)>)[(a, b), (b, a)])
        {
            if (_ends.TryGetValue(at, out SimulatedTransport? end) && end.Unlink(peer))
            {
                end.Links.Enqueue(new LinkEvent(peer, false, 0));
                if (Real is not null)
                {
                    end.Forget(header => header.From == peer);
                }
            }
        }
    }

    internal void Leave(uint replica)
    {
        _ends.Remove(replica);
        foreach (uint other in _ends.Keys)
        {
            Disconnect(replica, other);
        }
    }

    /// <summary>Copies a frame that a real link has accepted, and shows it to the watcher.</summary>
    internal SimulatedFrame Accept(in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        SimulatedFrame frame = Rent(header, body, records);
        Watcher?.OnSent(header, frame.Body);
        trace.Add(Now, TraceKind.Sent, header.To, header.From | ((ulong)header.Type << 32), (ulong)frame.Body.Length);
        return frame;
    }

    /// <summary>A frame has left on a real link, and arrives at the given time.</summary>
    internal void Deliver(SimulatedFrame frame, long time) => _ends[frame.Header.To].Arrive(frame, time);

    /// <summary>Drops frames in one direction until a matching <see cref="Mend"/> for each call, or one
    /// <see cref="Heal"/>.</summary>
    internal void Cut(uint from, uint to) => LinkOf(from, to).Cuts++;

    internal bool IsCut(uint a, uint b) => LinkOf(a, b).Cuts + LinkOf(b, a).Cuts > 0;

    /// <summary>Undoes one <see cref="Cut"/>, if any remains.</summary>
    internal void Mend(uint from, uint to)
    {
        SimulatedLink link = LinkOf(from, to);
        link.Cuts = int.Max(0, link.Cuts - 1);
    }

    /// <summary>Blocks all frames to and from a replica.</summary>
    internal void Isolate(uint replica)
    {
        for (uint other = 1; other <= replicas; other++)
        {
            Cut(replica, other);
            Cut(other, replica);
        }
    }

    internal void Heal()
    {
        foreach (SimulatedLink link in _links)
        {
            link.Cuts = 0;
            link.ExtraNs = 0;
        }

        ScatterNs = 0;
    }

    /// <summary>Makes a replica stop reading while its links stay up. Senders see full buffers, as with TCP.</summary>
    internal void StopReading(uint replica, bool stops = true)
    {
        for (uint other = 1; other <= replicas; other++)
        {
            LinkOf(other, replica).IsFull = stops;
        }
    }

    /// <summary>Whether the link's send buffer is full.</summary>
    internal bool IsFull(uint from, uint to) => LinkOf(from, to).IsFull;

    /// <summary>Adds a delay to one direction of a link.</summary>
    internal void Slow(uint from, uint to, long extraNs) => LinkOf(from, to).ExtraNs = extraNs;

    /// <summary>Redelivers an old frame of a link.</summary>
    /// <remarks>
    /// Only if neither end has restarted. The fault model assumes that TCP sequence numbers and the handshake's session
    /// keep frames of a closed connection out of the next one.
    /// </remarks>
    /// <returns>False when there is none.</returns>
    internal bool TryRepeat(uint from, uint to)
    {
        SimulatedLink link = LinkOf(from, to);
        if (link.Oldest is not { } old || !IsOfThisBoot(link))
        {
            return false;
        }

        link.ToEnd!.Arrive(Rent(old.Header, old.Body, default), Now + Delay(link));
        link.Oldest = null;
        Release(old);
        return true;
    }

    private bool IsOfThisBoot(SimulatedLink link) =>
        _ends.GetValueOrDefault(link.From) == link.FromEnd && _ends.GetValueOrDefault(link.To) == link.ToEnd;

    private void KeepOldest(SimulatedLink link, SimulatedTransport end, in FrameHeader header, SimulatedFrame frame)
    {
        if (link.Oldest is { } old && !IsOfThisBoot(link))
        {
            Release(old);
            link.Oldest = null;
        }

        if (link.Oldest is null)
        {
            link.Oldest = Rent(header, frame.Body, default);
            link.FromEnd = _ends.GetValueOrDefault(header.From);
            link.ToEnd = end;
        }
    }

    internal void Carry(uint to, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        SimulatedLink link = LinkOf(header.From, to);
        SimulatedFrame frame = Rent(header, body, records);
        Watcher?.OnSent(header, frame.Body);
        FrameFate fate = Filter is null ? FrameFate.Pass : Filter(header, frame.Body);
        if (fate == FrameFate.Hold)
        {
            Held.Add(frame);
            return;
        }

        if (fate == FrameFate.Drop
            || !_ends.TryGetValue(to, out SimulatedTransport? end)
            || link.Cuts > 0
            || !end.IsLinked(header.From)
            || link.Chance.Chance(Faults.LossPercent, 100))
        {
            trace.Add(Now, TraceKind.Lost, to, header.From, header.Type);
            Release(frame);
            return;
        }

        trace.Add(Now, TraceKind.Sent, to, header.From | ((ulong)header.Type << 32), (ulong)frame.Body.Length);
        KeepOldest(link, end, header, frame);
        end.Arrive(frame, Now + Delay(link));
        if (link.Chance.Chance(Faults.DuplicatePercent, 100))
        {
            end.Arrive(Rent(header, body, records), Now + Delay(link));
        }
    }

    /// <summary>A held frame arrives at this instant, if its receiver is up.</summary>
    internal void DeliverHeld(SimulatedFrame frame)
    {
        bool held = Held.Remove(frame);
        Invariant.Holds(held);
        if (_ends.TryGetValue(frame.Header.To, out SimulatedTransport? end))
        {
            end.Arrive(frame, Now);
        }
        else
        {
            Release(frame);
        }
    }

    /// <summary>Delivers a forged or replayed frame now.</summary>
    internal void Inject(in FrameHeader header, ReadOnlySpan<byte> body) =>
        _ends[header.To].Arrive(Rent(header, body, default), Now);

    internal void NoteDelivered(SimulatedFrame frame)
    {
        Delivered++;
        FrameHeader header = frame.Header;
        Watcher?.OnDelivered(header);
        trace.Add(
            Now, TraceKind.Delivered, header.To, header.From | ((ulong)header.Type << 32), header.Term);
    }

    /// <summary>Returns a frame to the pool. Its body must no longer be in use.</summary>
    internal void Release(SimulatedFrame frame)
    {
        if (_free.Count < FramesKeptMax)
        {
            _free.Push(frame);
        }
    }

    private SimulatedFrame Rent(in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        SimulatedFrame frame = _free.TryPop(out SimulatedFrame? kept) ? kept : new SimulatedFrame();
        frame.Fill(header, body, records);
        return frame;
    }

    private static SimulatedLink[] MakeLinks(ulong seed, int replicas)
    {
        var seeds = new Prng(seed);
        var links = new SimulatedLink[(replicas + 1) * (replicas + 1)];
        for (int i = 0; i < links.Length; i++)
        {
            (int from, int to) = int.DivRem(i, replicas + 1);
            links[i] = new SimulatedLink((uint)from, (uint)to, new Prng(seeds.Next()));
        }

        return links;
    }

    private SimulatedLink LinkOf(uint from, uint to)
    {
        Invariant.Holds(from <= replicas && to <= replicas);
        return _links[(from * (uint)(replicas + 1)) + to];
    }

    private long Delay(SimulatedLink link)
    {
        if (Delays.TryGetValue((link.From, link.To), out long scripted))
        {
            return scripted;
        }

        Prng random = link.Chance;
        long delay = random.Between(Faults.DelayMinNs, Faults.DelayMaxNs);
        delay += link.ExtraNs + (ScatterNs > 0 ? random.Between(0, ScatterNs) : 0);
        return random.Chance(Faults.SlowPercent, 100) ? delay + random.Between(0, Faults.SlowMaxNs) : delay;
    }
}

/// <summary>One direction of one link.</summary>
internal sealed class SimulatedLink(uint from, uint to, Prng random)
{
    internal uint From => from;

    internal uint To => to;

    /// <summary>The RNG that decides each frame's delay, loss and duplication.</summary>
    internal Prng Chance { get; } = random;

    /// <summary>The extra delay on this link.</summary>
    internal long ExtraNs { get; set; }

    /// <summary>The first frame since the last redelivery, and its two endpoints.</summary>
    internal SimulatedFrame? Oldest { get; set; }

    internal SimulatedTransport? FromEnd { get; set; }

    internal SimulatedTransport? ToEnd { get; set; }

    /// <summary>Whether the send buffer is full because the receiver has stopped reading.</summary>
    internal bool IsFull { get; set; }

    /// <summary>The number of active partitions that block this link.</summary>
    internal int Cuts { get; set; }
}

/// <summary>A pooled in-flight frame.</summary>
internal sealed class SimulatedFrame
{
    private byte[] _bytes = new byte[256];
    private int _length;

    internal FrameHeader Header { get; private set; }

    internal ReadOnlySpan<byte> Body => _bytes.AsSpan(0, _length);

    internal void Fill(in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        Header = header;
        _length = body.Length + records.Length;
        if (_bytes.Length < _length)
        {
            _bytes = new byte[int.Max(_length, 2 * _bytes.Length)];
        }

        body.CopyTo(_bytes);
        records.CopyTo(_bytes.AsSpan(body.Length));
    }
}
