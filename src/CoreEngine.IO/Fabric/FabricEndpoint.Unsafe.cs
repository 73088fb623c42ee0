using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Fabric;

/// <summary>A libfabric endpoint, with its peers, memory regions, writes and completions.</summary>
/// <remarks>Single-threaded, but one other thread may call <see cref="Wait"/>. Close all regions first.</remarks>
internal sealed unsafe class FabricEndpoint : IDisposable
{
    internal const int AddressBytesMax = 256;

    /// <summary>A link's inbox and mirror, and the two buffer pools that ofi_rxm registers on first use.</summary>
    private const int PinnedBytes = (2 * InboxLayout.Bytes) + (32 * 1024 * 1024);

    private readonly NativeMethods.NativeFabricCalls _calls;
    private readonly NativeMethods.FabricCaps _caps;

    private readonly HashSet<ulong> _peers = [];
    private readonly bool _hasNeighbours;
    private nint _handle;
    private bool _isRetired;

    private FabricEndpoint(
        NativeMethods.NativeFabricCalls calls, nint handle, in NativeMethods.FabricCaps caps, bool hasNeighbours)
    {
        _hasNeighbours = hasNeighbours;
        if (hasNeighbours)
        {
            FabricNeighbours.Enter();
        }

        _calls = calls;
        _handle = handle;
        _caps = caps;
        Name = NameOf(caps);
    }

    /// <summary>The provider and version, for messages.</summary>
    internal string Name { get; }

    /// <summary>Whether the provider supports <see cref="Wait"/>.</summary>
    internal bool HasWait => _caps.HasWait != 0;

    /// <summary>Bits that a region's key may have.</summary>
    internal ulong KeyMask => _caps.KeyBytes >= 8 ? ulong.MaxValue : (1UL << (int)(8 * _caps.KeyBytes)) - 1;

    /// <summary>Opens an endpoint.</summary>
    /// <param name="isFirst">The provider may not have been opened in this process yet.</param>
    /// <exception cref="InvalidOperationException">libfabric or the provider is unavailable.</exception>
    internal static FabricEndpoint Open(string provider, FabricSource source = default, bool isFirst = true)
    {
        string reason = NativeMethods.FabricReason;
        if (reason.Length > 0)
        {
            throw new InvalidOperationException(
                $"the fabric transport over '{provider}' cannot be used: {reason}; or choose another transport");
        }

        NativeMethods.NativeFabricCalls calls = NativeMethods.Fabric;
        byte[] name = Encoding.UTF8.GetBytes(provider + '\0');
        byte[]? where = source.Address is null ? null : Encoding.UTF8.GetBytes($"{source.Address}\0");
        byte[]? domain = source.Domain is null ? null : Encoding.UTF8.GetBytes(source.Domain + '\0');

        // The arrays end with a zero, and are read during the call only.
        fixed (byte* first = name, second = where, third = domain)
        {
            var open = isFirst ? calls.Open : calls.OpenAgain;
            int result = open(first, second, third, out nint handle, out NativeMethods.FabricCaps caps);
            bool hasNeighbours = provider == FabricOptions.SharedMemory;
            if (result == 0)
            {
                return new FabricEndpoint(calls, handle, caps, hasNeighbours);
            }

            throw new InvalidOperationException(
                $"the fabric provider '{provider}' cannot be opened{source}: {TextOf(result)}; check FabricProvider "
                + "and FabricInterface against the providers and domains that 'fi_info' lists and the interfaces that "
                + "'ip address' lists, or choose another transport");
        }
    }

    /// <summary>Describes an error code returned by this class.</summary>
    internal static string TextOf(int result)
    {
        Span<byte> text = stackalloc byte[128];
        text.Clear();

        // The library writes at most so many bytes, the last of them a zero.
        fixed (byte* target = text)
        {
            NativeMethods.Fabric.ErrorText(result, target, (uint)text.Length);
        }

        return $"{Encoding.UTF8.GetString(text[..text.IndexOf((byte)0)])} ({result})";
    }

    /// <summary>The cause and remedy of a failed <see cref="OpenRegion"/>.</summary>
    internal static string RegistrationText(int result) =>
        $"the fabric cannot register {PinnedBytes >> 20} MiB per peer and shard: {TextOf(result)}; "
        + "RDMA providers lock this memory, so raise the limit (ulimit -l, LimitMEMLOCK=infinity)";

    /// <summary>Checks that memory for this many links can be registered.</summary>
    /// <exception cref="InvalidOperationException">It cannot.</exception>
    internal void RequireRegistration(int links)
    {
        using var memory = new FabricMemory(int.CreateSaturating((long)PinnedBytes * links));
        int result = OpenRegion(memory, isRemote: false, 1, out NativeMethods.FabricRegion region);
        _ = CloseRegion(ref region);
        if (result != 0)
        {
            throw new InvalidOperationException(RegistrationText(result));
        }
    }

    /// <summary>The address under which peers reach this endpoint.</summary>
    internal byte[] Address()
    {
        byte[] address = new byte[AddressBytesMax];
        fixed (byte* target = address)
        {
            int length = _calls.Address(Handle, target, (uint)address.Length);
            return length is > 0 and <= AddressBytesMax
                ? address[..length]
                : throw new InvalidOperationException($"the fabric {Name} has no address: {TextOf(length)}");
        }
    }

    /// <summary>Adds a peer. Returns zero or an error.</summary>
    /// <param name="address">
    /// The peer's address. It is zero-padded, since a provider reads its format's full size.
    /// </param>
    internal int AddPeer(ReadOnlySpan<byte> address, out ulong peer)
    {
        Invariant.Holds(address.Length <= AddressBytesMax);
        byte* copy = stackalloc byte[AddressBytesMax + 1];
        var target = new Span<byte>(copy, AddressBytesMax + 1);
        target.Clear();
        address.CopyTo(target);
        int result = _calls.PeerAdd(Handle, copy, out peer);
        if (result == 0)
        {
            _peers.Add(peer);
        }

        return result;
    }

    /// <summary>Removes a peer. Returns zero or an error.</summary>
    internal int RemovePeer(ulong peer)
    {
        _peers.Remove(peer);
        return _calls.PeerRemove(Handle, peer);
    }

    /// <summary>Removes all peers, including those that the provider added when they wrote here.</summary>
    /// <param name="addresses">The endpoints that may have written here.</param>
    internal void Forget(byte[][] addresses)
    {
        foreach (ulong peer in _peers.ToArray())
        {
            _ = RemovePeer(peer);
        }

        byte[] own = Address();
        foreach (byte[] address in addresses)
        {
            // Only what was added can be removed.
            if (!address.AsSpan().SequenceEqual(own) && AddPeer(address, out ulong peer) == 0)
            {
                _ = RemovePeer(peer);
            }
        }
    }

    /// <summary>
    /// Registers memory as a target of remote writes or a source of local ones. Returns zero or an error.
    /// </summary>
    /// <param name="key">The remote access key, unless the provider chooses one.</param>
    internal int OpenRegion(
        FabricMemory memory, bool isRemote, ulong key, out NativeMethods.FabricRegion region) =>
        _calls.RegionOpen(Handle, memory.Address, (ulong)memory.Length, isRemote ? 1 : 0, key, out region);

    /// <summary>Deregisters a region. Idempotent. Returns zero or an error.</summary>
    internal int CloseRegion(ref NativeMethods.FabricRegion region) => _calls.RegionClose(ref region);

    /// <summary>Starts a write: zero, <c>-EAGAIN</c>, or an error.</summary>
    internal int Write(in NativeMethods.FabricWrite write) => _calls.Write(Handle, in write);

    /// <summary>Drives the provider's progress. Returns the number of events taken, or an error.</summary>
    internal int Poll(Span<NativeMethods.FabricEvent> events)
    {
        // Pinned for the call; the library writes at most as many as the span holds.
        fixed (NativeMethods.FabricEvent* target = events)
        {
            return _calls.Poll(Handle, target, events.Length);
        }
    }

    /// <summary>Returns 1 if a poll may find events, 0 on timeout or a readable stop file, or an error.</summary>
    internal int Wait(int stopFile, int milliseconds) => _calls.Wait(Handle, stopFile, milliseconds);

    /// <summary>Ends use of the endpoint. It closes now or, with shm, together with the process's others.</summary>
    /// <param name="released">Called once the endpoint is closed and no longer accesses any memory.</param>
    internal void Retire(Action released)
    {
        Invariant.Holds(!_isRetired);
        _isRetired = true;
        if (_hasNeighbours)
        {
            FabricNeighbours.Leave(this, released);
            return;
        }

        End();
        released();
    }

    internal void End()
    {
        Invariant.Holds(_isRetired);
        _calls.Close(Handle);
        _handle = 0;
    }

    /// <summary>Retires the endpoint, for callers that have no memory to free afterwards.</summary>
    public void Dispose()
    {
        if (!_isRetired)
        {
            Retire(static () => { });
        }
    }

    private nint Handle
    {
        get
        {
            Invariant.Holds(_handle != 0);
            return _handle;
        }
    }

    private static string NameOf(NativeMethods.FabricCaps caps)
    {
        // A copy of the struct on the stack: the span does not outlive it.
        ReadOnlySpan<byte> name = MemoryMarshal.CreateReadOnlySpan(ref caps.Provider[0], 104);
        string text = Encoding.UTF8.GetString(name[..name.IndexOf((byte)0)]);
        return $"{text} (libfabric {caps.Version >> 16}.{caps.Version & 0xFFFF})";
    }
}

/// <summary>Native memory that a provider accesses. Not zeroed, because slots and cells validate themselves.</summary>
internal sealed unsafe class FabricMemory(int length) : IDisposable
{
    private const int PageBytes = 4096;
    private byte* _memory = (byte*)NativeMemory.AlignedAlloc((nuint)length, PageBytes);

    internal int Length { get; } = length;

    internal nint Address
    {
        get
        {
            Invariant.Holds(_memory != null);
            return (nint)_memory;
        }
    }

    // In bounds: pointer and length are those of the one allocation, and freed memory is refused.
    internal Span<byte> Span => new((byte*)Address, Length);

    /// <summary>Frees it; only after the regions on it were closed.</summary>
    public void Dispose()
    {
        NativeMemory.AlignedFree(_memory);
        _memory = null;
    }
}

/// <summary>A doorbell that wakes a thread in another local process. The waiter creates it; peers open it.</summary>
internal sealed unsafe class FabricDoorbell : IDisposable
{
    private readonly NativeMethods.NativeFabricCalls _calls = NativeMethods.Fabric;
    private nint _handle;

    private FabricDoorbell(nint handle, int file)
    {
        _handle = handle;
        File = file;
    }

    /// <summary>The descriptor that peers open, with the process ID; -1 if another process created it.</summary>
    internal int File { get; }

    /// <summary><exception cref="InvalidOperationException">The system cannot create one.</exception></summary>
    /// <exception cref="InvalidOperationException">The system has no room for one.</exception>
    internal static FabricDoorbell Create()
    {
        int file = NativeMethods.Fabric.BellCreate(out nint handle);
        return file >= 0 ? new FabricDoorbell(handle, file) : throw new InvalidOperationException(
            $"the fabric transport cannot create its wake-up page ({Errno.Text(-file)})");
    }

    /// <summary>Opens another process's doorbell; returns null and an error code on failure.</summary>
    internal static FabricDoorbell? TryOpen(int process, int file, out int result)
    {
        result = NativeMethods.Fabric.BellOpen(process, file, out nint handle);
        return result == 0 ? new FabricDoorbell(handle, -1) : null;
    }

    /// <summary>Makes the next ring wake the waiter, which must poll once more before it sleeps.</summary>
    internal void Arm() => _calls.BellArm(_handle);

    /// <summary>Wakes the waiter if the doorbell is armed; otherwise costs almost nothing.</summary>
    internal bool Ring() => _calls.BellRing(_handle) != 0;

    /// <summary>Sleeps until rung, and returns the ring count. A negative timeout is infinite.</summary>
    internal uint Wait(uint seen, long timeoutNs) => _calls.BellWait(_handle, seen, timeoutNs);

    public void Dispose()
    {
        if (_handle != 0)
        {
            _calls.BellClose(_handle);
            _handle = 0;
            _ = File < 0 ? 0 : NativeMethods.Close(File);
        }
    }
}
