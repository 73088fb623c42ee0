using System.Numerics;

namespace CoreEngine.Model;

/// <summary>The checksum of several records: over their own checksums, in order.</summary>
internal static class RecordChain
{
    /// <summary>Extends the checksum by one record.</summary>
    /// <param name="checksum">The checksum so far; 0 to start.</param>
    /// <param name="record">The next record's checksum.</param>
    public static uint Add(uint checksum, uint record) => ~BitOperations.Crc32C(~checksum, record);
}
