using System;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>Describes a complete backup.</summary>
public sealed class BackupSummary
{
    internal BackupSummary()
    {
    }

    /// <summary>The SHA-256 checksum that ends the backup, in hexadecimal.</summary>
    public string Id { get; internal set; } = string.Empty;

    /// <summary>The cluster that the backup was taken from.</summary>
    public ClusterId Cluster { get; internal init; }

    /// <summary>The replica that took it.</summary>
    public uint Replica { get; internal init; }

    /// <summary>When it was started, by that replica's clock.</summary>
    public DateTimeOffset CreatedAt { get; internal init; }

    /// <summary>The shard count. A restored cluster needs at least as many.</summary>
    public int Shards { get; internal init; }

    /// <summary>The size of the backup.</summary>
    public long Bytes { get; internal set; }

    /// <summary>The groups, documents and sharded stores in the backup.</summary>
    public IReadOnlyList<BackupItem> Items { get; internal set; } = [];

    /// <summary>Reasons to check the data after restoring this backup. It is normally empty.</summary>
    public IReadOnlyList<string> Warnings { get; internal set; } = [];

    /// <summary>Formats the backup's origin and size on one line.</summary>
    public override string ToString() => $"Backup {Id} of cluster {Cluster}, taken by replica {Replica} at "
        + $"{CreatedAt:u}: {Items.Count} item(s), {Bytes} bytes, {Warnings.Count} warning(s)";
}

/// <summary>A group, document or sharded store in a backup.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Id">Its group or document ID.</param>
/// <param name="IsDocument">Whether it is a document.</param>
/// <param name="Index">A group's last log index in the backup; 0 for a document or a store.</param>
public sealed record BackupItem(string Name, uint Id, bool IsDocument, ulong Index)
{
    /// <summary>The number of groups that an <see cref="IGroupOwner"/> saved under this name, or 0. A sharded store
    /// saves its map and one group for each range.</summary>
    internal int OwnedGroups { get; init; }
}

/// <summary>A backup could not be taken, is invalid, or does not fit the replica to be restored.</summary>
public sealed class BackupException : Exception
{
    /// <summary>Creates the exception without a message.</summary>
    public BackupException()
    {
    }

    /// <summary>Creates the exception with its cause and remedy.</summary>
    public BackupException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with the exception that led to it.</summary>
    public BackupException(string message, Exception innerException)
        : base(message, innerException)
    {
    }

    /// <summary>Why a group or document could not be read. Its code is None for other failures.</summary>
    public Refusal Refusal { get; init; }
}
