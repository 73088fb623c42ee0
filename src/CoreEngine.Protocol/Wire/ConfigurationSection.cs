using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Protocol.Wire;

/// <summary>The configuration in a snapshot: <c>u64 epoch | configuration body</c>.</summary>
internal static class ConfigurationSection
{
    private const int EpochBytes = 8;

    /// <summary>In place of the epoch, marks a section that only the group's protocol can read.</summary>
    internal static ReadOnlySpan<byte> OpaqueTag => [1, 255, 255, 255, 255, 255, 255, 255];

    /// <summary>Encodes the configuration in effect at an index. False if it is not known.</summary>
    internal static bool TryWrite(ConfigurationLog log, ulong index, out ReadOnlyMemory<byte> section)
    {
        Configuration configuration = log.At(index);
        section = default;
        bool isLater = configuration.Epoch > index && configuration.Epoch > Configuration.FirstEpoch;
        if (isLater || configuration.Epoch == 0)
        {
            // A joining replica does not know the members until it has applied an entry that names them.
            return false;
        }

        byte[] body = ConfigurationBody.ToBytes(configuration);
        byte[] bytes = new byte[EpochBytes + body.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, configuration.Epoch);
        body.CopyTo(bytes, EpochBytes);
        section = bytes;
        return true;
    }

    /// <summary>Reads what <see cref="TryWrite"/> wrote.</summary>
    /// <param name="configuration">Null when the section is empty or opaque.</param>
    internal static bool TryRead(ReadOnlySpan<byte> section, out Configuration? configuration)
    {
        configuration = null;
        if (section.IsEmpty || section.StartsWith(OpaqueTag))
        {
            return true;
        }

        if (section.Length < EpochBytes)
        {
            return false;
        }

        ulong epoch = BinaryPrimitives.ReadUInt64LittleEndian(section);
        bool isValid = ConfigurationBody.TryRead(section[EpochBytes..], epoch, out Configuration read);
        configuration = read;
        return isValid;
    }
}
