using System;
using System.Collections.Generic;
using System.Security.Cryptography;
using CoreEngine.Model;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>The memory into which one peer writes, a new one for each life of the link.</summary>
/// <remarks>
/// A writer of an earlier life, who should be gone, is kept out three times: the region of its life is closed and its
/// key with it (<see cref="FabricOptions.ClosesAtOnce"/>, and unless the user enables libfabric's registration cache);
/// what it writes all the same lands in memory that nobody reads any more,
/// for an inbox is not used again before the peer has acknowledged a later epoch; and were it the same
/// memory, the slots would bear the wrong epoch. Should a link fail again and again before anything is acknowledged,
/// the oldest is used again after all: then the other two stand.
/// <para>
/// An inbox is not closed at a new term. One link carries all groups of a shard, each with a leader and a term of its
/// own: to close it for one group would cut off the others, and the former leader's vote and answers. Nor does safety
/// need it. What is written here is no entry yet and acknowledges nothing: the shard takes the frame as from any
/// transport, and the core refuses entries, snapshots and orders of an earlier term than its own. A region that stays
/// open costs memory, not safety. What lives add is the transport's own promise: no frame of an ended link comes in a
/// later one, and a writer from there does not reach a frame that is being read.
/// </para>
/// </remarks>
internal sealed class FabricInboxes(FabricEndpoint endpoint, bool closesAtOnce) : IDisposable
{
    private const int InboxesMax = 4;
    private const int KeyAttempts = 8;

    /// <summary>-FI_ENOKEY.</summary>
    private const int KeyTaken = -266;

    /// <summary>Oldest first; the last is the current one's, while there is one.</summary>
    private readonly List<Inbox> _used = [];
    private readonly List<Inbox> _free = [];

    /// <summary>The memory of this life.</summary>
    internal FabricMemory Current => _used[^1].Memory;

    /// <summary>Where others write to.</summary>
    internal ulong Base => _used[^1].Region.Base;

    /// <summary>With which key.</summary>
    internal ulong Key => _used[^1].Region.Key;

    /// <summary>A life begins: other memory, another key. Zero, or the provider's error.</summary>
    internal int Open()
    {
        Inbox inbox = Take();
        _used.Add(inbox);
        int result = endpoint.CloseRegion(ref inbox.Region);
        Invariant.Holds(inbox.Region.Handle == 0);
        for (int attempt = 0; attempt < KeyAttempts && result == 0 && inbox.Region.Handle == 0; attempt++)
        {
            // Random, so that nobody who was told an earlier one can guess it. Taken already: another.
            ulong key = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) & endpoint.KeyMask;
            result = endpoint.OpenRegion(inbox.Memory, isRemote: true, key, out inbox.Region);
            result = result == KeyTaken && attempt < KeyAttempts - 1 ? 0 : result;
        }

        return result;
    }

    /// <summary>The peer has named this life's epoch: it writes to no earlier inbox any more.</summary>
    internal void Acknowledged()
    {
        _free.AddRange(_used[..^1]);
        _used.RemoveRange(0, _used.Count - 1);
    }

    /// <summary>The life is over. Zero, or the provider's error.</summary>
    internal int Close() => closesAtOnce && _used.Count > 0 ? endpoint.CloseRegion(ref _used[^1].Region) : 0;

    /// <summary>Closes every region; before the endpoint is closed.</summary>
    internal void CloseAll()
    {
        _used.ForEach(inbox => _ = endpoint.CloseRegion(ref inbox.Region));
        _free.ForEach(inbox => _ = endpoint.CloseRegion(ref inbox.Region));
    }

    /// <summary>After the endpoint was closed.</summary>
    public void Dispose()
    {
        _used.ForEach(static inbox => inbox.Memory.Dispose());
        _free.ForEach(static inbox => inbox.Memory.Dispose());
        _used.Clear();
        _free.Clear();
    }

    private Inbox Take()
    {
        List<Inbox> source = _free.Count > 0 ? _free : _used;
        if (_free.Count + _used.Count < InboxesMax && _free.Count == 0)
        {
#pragma warning disable CA2000 // Disposed with the others.
            return new Inbox(new FabricMemory(InboxLayout.Bytes));
#pragma warning restore CA2000
        }

        Inbox inbox = source[0];
        source.RemoveAt(0);
        return inbox;
    }

    private sealed class Inbox(FabricMemory memory)
    {
        internal FabricMemory Memory { get; } = memory;

        internal NativeMethods.FabricRegion Region;
    }
}
