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
    /// <summary>Between processes of one machine.</summary>
    internal const string SharedMemory = LoopbackRule.SharedMemoryProvider;

    internal bool IsSharedMemory => Provider == SharedMemory;

    /// <summary>Tests set this to run as with a provider whose completion queue has no descriptor.</summary>
    public bool ForcesPolling { get; init; }

    /// <summary>A link whose first write has not come through by then is begun anew, and the log says so.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>A write that was announced and has not come whole by then is lost, and the link is begun
    /// anew.</summary>
    public TimeSpan LossTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// A region is closed when its life ends. Not over libfabric's tcp: there a late write to a closed region silences
    /// the connection, and with it the peer's next life (seen with 1.17); a region stays open over memory that nobody
    /// reads any more, until that is used again.
    /// </summary>
    internal bool ClosesAtOnce => !Provider.Contains("tcp", StringComparison.Ordinal);

    /// <summary>
    /// Bytes are written first, and a write without any rings for them. Over libfabric's tcp: there a write that rings
    /// and is half received when its connection ends ends the process (seen with 1.17: the error bears no context, and
    /// rxm reads from it).
    /// </summary>
    internal bool RingsApart => Provider.Contains("tcp", StringComparison.Ordinal);

    /// <summary>Checks what can be known before anything is opened.</summary>
    /// <exception cref="ArgumentException">A setting makes no sense; the message names it and the remedy.</exception>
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

    /// <summary>Shared memory that is too small kills a process at its first touch, so it is measured before.</summary>
    /// <exception cref="InvalidOperationException">Too little room; the message names the remedy.</exception>
    internal void RequireRoom()
    {
        const string Place = "/dev/shm";
        const long EndpointBytes = 32L * 1024 * 1024;
        if (!IsSharedMemory)
        {
            return;
        }

        long free = Directory.Exists(Place) ? new DriveInfo(Place).AvailableFreeSpace : 0;
        if (free < EndpointBytes)
        {
            throw new InvalidOperationException(
                $"the fabric over {SharedMemory} needs {EndpointBytes >> 20} MiB per shard in {Place}, and "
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
