using System;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>What a link needs to write to its peer: the provider's address for it, and registered memory.</summary>
internal sealed class FabricRoute(FabricEndpoint endpoint, bool isSharedMemory) : IDisposable
{
    private NativeMethods.FabricRegion _region;
    private FabricDoorbell? _bell;
    private byte[] _address = [];
    private ulong _peer;

    /// <summary>The source of all writes. It has the layout of the peer's inbox.</summary>
    internal FabricMemory Mirror { get; } = new(InboxLayout.Bytes);

    /// <summary>Registers the mirror unless that is done. Returns zero or the provider's error.</summary>
    internal int Register(int link) => _region.Handle != 0
        ? 0
        : endpoint.OpenRegion(Mirror, isRemote: false, (ulong)(link + 1) & endpoint.KeyMask, out _region);

    /// <summary>Adds the peer to the provider. Returns zero or the provider's error.</summary>
    internal int Connect(FabricSetup setup)
    {
        int result = 0;
        if (!_address.AsSpan().SequenceEqual(setup.Address))
        {
            RemovePeer();
            result = endpoint.AddPeer(setup.Address, out _peer);
            _address = result == 0 ? setup.Address : [];
        }

        // Only with shared memory is the peer known to be a process of this machine.
        if (result == 0 && isSharedMemory)
        {
            _bell?.Dispose();
            _bell = FabricDoorbell.TryOpen(setup.BellProcess, setup.BellFile, out result);
        }

        return result;
    }

    /// <summary>Describes a write from the mirror to the same offset in the peer's inbox.</summary>
    internal NativeMethods.FabricWrite WriteTo(FabricSetup remote, int at, int length) => new()
    {
        Peer = _peer,
        Source = Mirror.Address + at,
        Length = (ulong)length,
        Descriptor = _region.Descriptor,
        Target = remote.Base + (ulong)at,
        Key = remote.Key,
    };

    /// <summary>Wakes a peer that cannot wait for its completion queue.</summary>
    internal void Wake() => _ = _bell?.Ring();

    /// <summary>Call this before the endpoint is closed.</summary>
    internal void CloseRegion() => _ = endpoint.CloseRegion(ref _region);

    /// <summary>Call this after the endpoint is closed.</summary>
    public void Dispose()
    {
        Mirror.Dispose();
        _bell?.Dispose();
        _bell = null;
    }

    private void RemovePeer()
    {
        if (_address.Length > 0)
        {
            _ = endpoint.RemovePeer(_peer);
            _address = [];
        }
    }
}
