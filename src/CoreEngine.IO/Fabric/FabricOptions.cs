using System;
using System.IO;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Fabric;

/// <summary>How a transport uses libfabric.</summary>
/// <param name="Provider">As libfabric names it: <c>shm</c>, <c>tcp;ofi_rxm</c>, <c>verbs;ofi_rxm</c>,
/// <c>efa</c>.</param>
/// <param name="Interface">See <see cref="FabricSource.Find"/>.</param>
internal sealed record FabricOptions(string Provider, string? Interface = null)
{
    /// <summary>The provider that connects processes on one machine.</summary>
    internal const string SharedMemory = LoopbackRule.SharedMemoryProvider;

    internal bool IsSharedMemory => Provider == SharedMemory;

    /// <summary>Tests set this to run as with a provider whose completion queue has no descriptor.</summary>
    public bool ForcesPolling { get; init; }

    /// <summary>A session whose first writes have not arrived within this time is restarted.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>An announced write that is still incomplete after this time is lost; the session restarts.</summary>
    public TimeSpan LossTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Whether data and its notification are separate writes. With libfabric's tcp provider, the process crashes if the
    /// connection ends amid a write with immediate data (seen with 1.17: rxm reads the error's missing context).
    /// </summary>
    internal bool NotifiesSeparately => Provider.Contains("tcp", StringComparison.Ordinal);

    /// <summary>Checks what can be known before anything is opened.</summary>
    /// <exception cref="ArgumentException">A setting is invalid.</exception>
    internal void Validate()
    {
        Require(Provider.Length is > 0 and < 100, "the fabric provider's name is empty or too long");
        Require(
            Interface is null or { Length: > 0 and < 100 },
            "FabricInterface is empty or too long; name a network interface, an IP address or a libfabric domain");
        Require(
            Interface is null || !IsSharedMemory,
            "FabricInterface is set, but the provider shm uses no interface; set FabricProvider to a network provider");
        Require(ConnectTimeout > TimeSpan.Zero, "ConnectTimeout is not positive");
        Require(LossTimeout > TimeSpan.Zero, "LossTimeout is not positive");
    }

    /// <summary>
    /// Checks the free space in /dev/shm, because touching a page that does not fit kills the process.
    /// </summary>
    /// <exception cref="InvalidOperationException">There is too little space.</exception>
    internal void RequireSpace()
    {
        const string ShmPath = "/dev/shm";
        const long EndpointBytes = 32L * 1024 * 1024;
        if (!IsSharedMemory)
        {
            return;
        }

        long free = Directory.Exists(ShmPath) ? new DriveInfo(ShmPath).AvailableFreeSpace : 0;
        if (free < EndpointBytes)
        {
            throw new InvalidOperationException(
                $"the fabric over {SharedMemory} needs {EndpointBytes >> 20} MiB per shard in {ShmPath}, and "
                + $"{free >> 20} MiB are free there: give it more (docker run --shm-size=1g, mount -o remount,size=1g "
                + "/dev/shm), or choose another transport");
        }
    }

    private static void Require(bool condition, string message)
    {
        if (!condition)
        {
            throw new ArgumentException(message);
        }
    }
}
