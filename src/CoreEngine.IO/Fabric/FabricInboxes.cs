using System;
using System.Collections.Generic;
using System.Security.Cryptography;
using CoreEngine.Model;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>The memory regions that one peer writes to, with a different one for each session.</summary>
/// <remarks>
/// Three defences stop a writer from an earlier session. Its region and key are closed, so it gets an error
/// (libfabric's registration cache defeats this if enabled). Its writes land
/// in unread memory, because an inbox is not reused until the peer acknowledges a later epoch. And its slots have the
/// wrong epoch. If sessions keep failing unacknowledged, the oldest inbox is reused and the other two defences remain.
/// <para>
/// An inbox is not closed on a new Raft term. One link carries all of a shard's groups, so that would cut off the other
/// groups and the former leader's votes and replies. Safety does not need it: a write here is only a frame, not a log
/// entry or an acknowledgement, and the protocol core rejects messages from earlier terms. Sessions only ensure that no
/// frame from an ended session is delivered in a later one, and that a stale writer cannot alter a frame being read.
/// </para>
/// </remarks>
internal sealed class FabricInboxes(FabricEndpoint endpoint) : IDisposable
{
    private const int InboxesMax = 4;
    private const int KeyAttempts = 8;

    /// <summary>-FI_ENOKEY.</summary>
    private const int KeyTaken = -266;

    /// <summary>Inboxes that the peer may still write to, oldest first. The last is the current one.</summary>
    private readonly List<Inbox> _used = [];
    private readonly List<Inbox> _free = [];

    /// <summary>The current session's memory.</summary>
    internal FabricMemory Current => _used[^1].Memory;

    /// <summary>The base address for the peer's writes.</summary>
    internal ulong Base => _used[^1].Region.Base;

    /// <summary>The region key for the peer's writes.</summary>
    internal ulong Key => _used[^1].Region.Key;

    /// <summary>Opens an inbox with a new key for a new session. Returns zero or the provider's error.</summary>
    internal int Open()
    {
        Inbox inbox = Take();
        _used.Add(inbox);
        int result = endpoint.CloseRegion(ref inbox.Region);
        Invariant.Holds(inbox.Region.Handle == 0);
        for (int attempt = 0; attempt < KeyAttempts && result == 0 && inbox.Region.Handle == 0; attempt++)
        {
            // The key is random, so that a stale writer cannot guess it. Retry if it is already in use.
            ulong key = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) & endpoint.KeyMask;
            result = endpoint.OpenRegion(inbox.Memory, isRemote: true, key, out inbox.Region);
            result = result == KeyTaken && attempt < KeyAttempts - 1 ? 0 : result;
        }

        return result;
    }

    /// <summary>Frees earlier inboxes for reuse, after the peer has acknowledged this session's epoch.</summary>
    internal void Acknowledged()
    {
        _free.AddRange(_used[..^1]);
        _used.RemoveRange(0, _used.Count - 1);
    }

    /// <summary>Ends the session's inbox. Returns zero or the provider's error.</summary>
    internal int Close() => _used.Count > 0 ? endpoint.CloseRegion(ref _used[^1].Region) : 0;

    /// <summary>Closes every region. Call before the endpoint is closed.</summary>
    internal void CloseAll()
    {
        _used.ForEach(inbox => _ = endpoint.CloseRegion(ref inbox.Region));
        _free.ForEach(inbox => _ = endpoint.CloseRegion(ref inbox.Region));
    }

    /// <summary>Frees the memory. Call after the endpoint is closed.</summary>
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
