using System;
using System.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Documents;

/// <summary>A scratch file of values, which the operating system caches. Each start writes it again.</summary>
/// <remarks>It is not mapped, because a failed access to a mapping would end the process.</remarks>
internal sealed class ValueFile(ValueFiles owner) : IValueFile
{
    /// <summary>Addresses count these, so a file holds 512 GiB.</summary>
    private const long UnitBytes = 128;

    /// <summary>Disk space is returned in aligned pieces of this size.</summary>
    private const long HoleBytes = 1024 * 1024;

    private static readonly byte[] Zeros = new byte[CrdtLimits.StoredValueBytesMax];

    private readonly FreeExtents _extents = new();
    private SafeFileHandle? _handle;

    public void Dispose() => owner.Close(_handle);

    public uint Write(ReadOnlySpan<byte> value)
    {
        if (owner.IsPaused())
        {
            return 0;
        }

        uint address = _extents.Allocate(UnitsOf(value.Length));
        if (address == 0)
        {
            owner.WriteFailed("it has reached 512 GiB");
            return 0;
        }

        try
        {
            _handle ??= owner.Create();
            RandomAccess.Write(_handle, value, address * UnitBytes);
            return address;
        }
        catch (Exception error) when (IsFromDisk(error))
        {
            // The value stays in memory.
            _ = _extents.Free(address, UnitsOf(value.Length));
            owner.WriteFailed(error.Message);
            return 0;
        }
    }

    public void Read(uint address, uint checksum, Span<byte> value)
    {
        int read;
        try
        {
            read = RandomAccess.Read(_handle!, value, address * UnitBytes);
        }
        catch (Exception error) when (IsFromDisk(error))
        {
            throw owner.ReadFailed(error.Message);
        }

        if (read != value.Length || Crc32C.Compute(value) != checksum)
        {
            throw owner.ReadFailed("it is corrupt");
        }
    }

    /// <summary>Overwrites the value, so that deleted text does not outlast the snapshots.</summary>
    public void Free(uint address, int length)
    {
        (uint start, uint end) = _extents.Free(address, UnitsOf(length));
        long offset = address * UnitBytes;
        try
        {
            RandomAccess.Write(_handle!, Zeros.AsSpan(0, length), offset);
        }
        catch (Exception error) when (IsFromDisk(error))
        {
            // A deletion must succeed on a full disk.
            owner.WriteFailed(error.Message);
        }

        long freeEnd = start == _extents.End ? long.MaxValue : end * UnitBytes;
        for (long hole = offset / HoleBytes * HoleBytes; hole < offset + length; hole += HoleBytes)
        {
            if (hole >= start * UnitBytes && hole + HoleBytes <= freeEnd)
            {
                PrivateFiles.PunchHole(_handle!, hole, HoleBytes);
            }
        }
    }

    private static uint UnitsOf(int length) => (uint)((length + UnitBytes - 1) / UnitBytes);

    /// <summary>.NET reports a file that is too large as an argument out of range.</summary>
    private static bool IsFromDisk(Exception error) =>
        error is IOException or UnauthorizedAccessException or ArgumentOutOfRangeException;
}
