using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>Bindings for libfabric and doorbells; see native/coreengine_native.h.</summary>
internal static partial class NativeMethods
{
    /// <summary>Why libfabric is unavailable; empty if it is available. Loads it on first use.</summary>
    internal static string FabricReason => FabricBinding.Calls.Reason;

    /// <summary>Usable only if <see cref="FabricReason"/> is empty.</summary>
    internal static NativeFabricCalls Fabric => FabricBinding.Calls;

    private static unsafe NativeFabricCalls BindFabric()
    {
        nint library = Calls.Library;
        if (library == 0)
        {
            return new NativeFabricCalls(
                $"{Calls.Reason}; install cmake, gcc and libfabric-dev, and build again");
        }

        var exports = new Exports(library);
        nint load = exports.Find("ce_fab_load");
        uint version = 0;
        string reason = load != 0
            ? LoadReason(((delegate* unmanaged<out uint, int>)load)(out version))
            : "the native library was built without libfabric's headers; install libfabric-dev and build again";
        return new NativeFabricCalls(reason)
        {
            Version = version,
            ErrorText = (delegate* unmanaged<int, byte*, uint, void>)exports.Find("ce_fab_strerror"),
            Open = (delegate* unmanaged<byte*, byte*, byte*, out nint, out FabricCaps, int>)exports.Find("ce_fab_open"),
            OpenAgain = (delegate* unmanaged<byte*, byte*, byte*, out nint, out FabricCaps, int>)exports.Find(
                "ce_fab_open_again"),
            Close = (delegate* unmanaged<nint, void>)exports.Find("ce_fab_close"),
            Address = (delegate* unmanaged<nint, byte*, uint, int>)exports.Find("ce_fab_addr"),
            PeerAdd = (delegate* unmanaged<nint, byte*, out ulong, int>)exports.Find("ce_fab_peer_add"),
            PeerRemove = (delegate* unmanaged<nint, ulong, int>)exports.Find("ce_fab_peer_remove"),
            RegionOpen = (delegate* unmanaged<nint, nint, ulong, int, ulong, out FabricRegion, int>)exports.Find(
                "ce_fab_region_open"),
            RegionClose = (delegate* unmanaged<ref FabricRegion, int>)exports.Find("ce_fab_region_close"),
            Write = (delegate* unmanaged<nint, in FabricWrite, int>)exports.Find("ce_fab_write"),
            Poll = (delegate* unmanaged<nint, FabricEvent*, int, int>)exports.Find("ce_fab_poll"),
            Wait = (delegate* unmanaged<nint, int, int, int>)exports.Find("ce_fab_wait"),
            BellCreate = (delegate* unmanaged<out nint, int>)exports.Find("ce_bell_create"),
            BellOpen = (delegate* unmanaged<int, int, out nint, int>)exports.Find("ce_bell_open"),
            BellClose = (delegate* unmanaged<nint, void>)exports.Find("ce_bell_close"),
            BellArm = (delegate* unmanaged<nint, void>)exports.Find("ce_bell_arm"),
            BellRing = (delegate* unmanaged<nint, int>)exports.Find("ce_bell_ring"),
            BellWait = (delegate* unmanaged<nint, uint, long, uint>)exports.Find("ce_bell_wait"),
        };
    }

    /// <summary>Looks up exports; zero for a missing one. The fabric exports are all present or all absent.</summary>
    private readonly struct Exports(nint library)
    {
        internal nint Find(string name) => NativeLibrary.TryGetExport(library, name, out nint found) ? found : 0;
    }

    private static string LoadReason(int result) => result switch
    {
        0 => string.Empty,
        -Errno.NoEntry => "libfabric.so.1 is not installed (apt-get install libfabric1)",
        _ => $"libfabric.so.1 cannot be loaded ({Errno.Text(-result)})",
    };

    /// <summary>Binds on first use, after the native library has loaded.</summary>
    private static class FabricBinding
    {
        internal static readonly NativeFabricCalls Calls = BindFabric();
    }

    /// <summary>As <c>struct ce_fab_caps</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    internal struct FabricCaps
    {
        internal uint Version;
        internal uint RegionMode;
        internal uint KeyBytes;
        internal uint HasWait;
        internal ProviderName Provider;
    }

    /// <summary>A zero-terminated string.</summary>
    [InlineArray(104)]
    internal struct ProviderName
    {
        private byte _first;
    }

    /// <summary>As <c>struct ce_fab_region</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    internal struct FabricRegion
    {
        internal nint Handle;
        internal nint Descriptor;
        internal ulong Key;
        internal ulong Base;
    }

    /// <summary>As <c>struct ce_fab_write</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    internal struct FabricWrite
    {
        internal ulong Peer;
        internal nint Source;
        internal ulong Length;
        internal nint Descriptor;
        internal ulong Target;
        internal ulong Key;
        internal ulong Token;
        internal uint Data;
        internal uint Silent;
    }

    /// <summary>As <c>struct ce_fab_event</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    internal struct FabricEvent
    {
        internal ulong Token;
        internal uint Data;
        internal int Status;
    }

    /// <summary>Addresses of the library's functions; none may be called unless the reason is empty.</summary>
    internal sealed unsafe class NativeFabricCalls(string reason)
    {
        internal string Reason { get; } = reason;

        internal uint Version { get; init; }

        internal delegate* unmanaged<int, byte*, uint, void> ErrorText { get; init; }

        internal delegate* unmanaged<byte*, byte*, byte*, out nint, out FabricCaps, int> Open { get; init; }

        internal delegate* unmanaged<byte*, byte*, byte*, out nint, out FabricCaps, int> OpenAgain { get; init; }

        internal delegate* unmanaged<nint, void> Close { get; init; }

        internal delegate* unmanaged<nint, byte*, uint, int> Address { get; init; }

        internal delegate* unmanaged<nint, byte*, out ulong, int> PeerAdd { get; init; }

        internal delegate* unmanaged<nint, ulong, int> PeerRemove { get; init; }

        internal delegate* unmanaged<nint, nint, ulong, int, ulong, out FabricRegion, int> RegionOpen { get; init; }

        internal delegate* unmanaged<ref FabricRegion, int> RegionClose { get; init; }

        internal delegate* unmanaged<nint, in FabricWrite, int> Write { get; init; }

        internal delegate* unmanaged<nint, FabricEvent*, int, int> Poll { get; init; }

        internal delegate* unmanaged<nint, int, int, int> Wait { get; init; }

        internal delegate* unmanaged<out nint, int> BellCreate { get; init; }

        internal delegate* unmanaged<int, int, out nint, int> BellOpen { get; init; }

        internal delegate* unmanaged<nint, void> BellClose { get; init; }

        internal delegate* unmanaged<nint, void> BellArm { get; init; }

        internal delegate* unmanaged<nint, int> BellRing { get; init; }

        internal delegate* unmanaged<nint, uint, long, uint> BellWait { get; init; }
    }
}
