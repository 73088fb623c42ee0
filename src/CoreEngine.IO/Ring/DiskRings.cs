using System.IO;

namespace CoreEngine.IO.Ring;

internal static class DiskRings
{
    /// <summary>Opens an io_uring ring if the system supports it, and the portable ring otherwise.</summary>
    /// <param name="reason">Why io_uring is not used; empty if it is.</param>
    /// <exception cref="IOException">The directory is missing or does not support durable writes.</exception>
    internal static IIoRing OpenBest(string directory, out string reason)
    {
        IIoRing? ring = UringIoRing.TryOpen(directory, out reason);
        return ring ?? PortableIoRing.Open(directory);
    }
}
