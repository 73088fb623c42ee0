using System;
using System.Text;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Recovery;

/// <summary>Takes the place of the members in a snapshot from a backup. The group bootstraps on top of it.</summary>
/// <param name="Backup">The first eight bytes of the backup's checksum.</param>
/// <param name="Incarnation">The directory that it was restored into. Other replicas may receive the snapshot.</param>
internal sealed record RestorePoint(ulong Backup, ulong Incarnation, string Name, bool IsDocument)
{
    /// <summary>False if 0.2.0 restored it. A HotStuff group's terms then follow from the backup alone.</summary>
    internal bool BeginsHistory { get; init; } = true;

    /// <summary>Ends the name of a group whose owner chooses what follows the @ when it first opens it.</summary>
    internal const string AnyName = "@*";

    /// <summary>The first HotStuff epoch. Replicas restored from different backups ignore each other's votes.</summary>
    internal ulong Epoch => (BeginsHistory ? 3UL : 2) + (Backup >> 24);

    /// <returns>Null for an ordinary snapshot, or none.</returns>
    internal static RestorePoint? Of(SnapshotFile? snapshot) => Read((snapshot?.Configuration ?? default).Span);

    internal static RestorePoint? Read(ReadOnlySpan<byte> section)
    {
        ReadOnlySpan<byte> tag = ConfigurationSection.OpaqueTag;
        var reader = new FieldReader(section.StartsWith(tag) ? section[tag.Length..] : default);

        // HotStuff's own state has an epoch, which is never 0, after the same tag.
        if (reader.Number() != 0 || !reader.IsValid)
        {
            return null;
        }

        var point = new RestorePoint(
            reader.Number(),
            reader.Number(),
            Encoding.UTF8.GetString(reader.Bytes(Limits.GroupNameBytesMax)),
            reader.Flag())
        {
            BeginsHistory = !reader.IsComplete && reader.Flag(),
        };
        return reader.IsComplete ? point : null;
    }

    /// <exception cref="EngineOpenException">The group is not opened as it was when the backup was taken.</exception>
    internal static void Verify(RecoveredGroup group, GroupDescriptor wanted, GroupOptions options)
    {
        RestorePoint? point = group.Restored is { } it ? new(it.Backup, 0, it.Name, false) : Of(group.Snapshot);
        if (group.Descriptor is not null || point is null)
        {
            return;
        }

        bool isNamed = point.Name == wanted.Name || (point.Name.EndsWith(AnyName, StringComparison.Ordinal)
            && wanted.Name.StartsWith(point.Name[..^1], StringComparison.Ordinal));
        string? problem = !isNamed || point.IsDocument != options.IsLocal
            ? $"it is {new Context.GroupIdentity(point.Name, 0, point.IsDocument)} there; use that name or another ID"
            : (group.Restored?.Contract ?? group.Snapshot!.Manifest.Commit.Contract) != wanted.Contract
            ? "it had another protocol or GroupOptions.Lease; use the original settings"
            : wanted.Members.Length == 0
            ? "Join is set or InitialMembers omits this replica; a joining replica needs an empty directory"
            : null;
        if (problem is not null)
        {
            throw new EngineOpenException($"group {options.Group} was restored from a backup, but {problem}");
        }
    }

    internal ReadOnlySpan<byte> ToSection()
    {
        var section = new ByteBuffer();
        section.Raw(ConfigurationSection.OpaqueTag);
        section.Varint(0);
        section.Varint(Backup);
        section.Varint(Incarnation);
        section.Bytes(Encoding.UTF8.GetBytes(Name));
        section.Varint(IsDocument ? 1UL : 0);
        section.Varint(1);
        return section.Written;
    }
}
