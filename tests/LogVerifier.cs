using System;
using System.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Checks every checksum of a directory. Changes nothing and needs no lock.</summary>
internal static class LogVerifier
{
    /// <exception cref="IOException">The directory is missing.</exception>
    internal static LogVerdict Verify(string directory)
    {
        using PortableIoRing ring = PortableIoRing.OpenReadOnly(directory);
        return Verify(ring);
    }

    internal static LogVerdict Verify(IIoRing ring) => LogWalk.Run(ring, new SilentObserver(), static _ => { });

    private sealed class SilentObserver : ILogScanObserver
    {
        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn)
        {
        }
    }
}
