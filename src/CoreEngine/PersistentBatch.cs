using System;
using System.Collections.Generic;
using CoreEngine.Apply;

namespace CoreEngine;

/// <summary>A committed command for an <see cref="IPersistentStateMachine"/>.</summary>
/// <param name="Index">Its index in the log.</param>
/// <param name="Term">The term in which it was appended.</param>
/// <param name="Stamp">The leader's timestamp; see <see cref="CommittedEntry.Stamp"/>.</param>
/// <param name="Bytes">The command as proposed. The application may keep it.</param>
public readonly record struct PersistentCommand(ulong Index, ulong Term, ulong Stamp, ReadOnlyMemory<byte> Bytes);

/// <summary>The content of one transaction of an <see cref="IPersistentStateMachine"/>. Not thread-safe.</summary>
public sealed class PersistentBatch
{
    private readonly ReplyBuffer? _replies;
    private readonly Func<byte[]> _encode;
    private bool _isClosed;

    internal PersistentBatch(
        List<PersistentCommand> commands, ulong lastIndex, ulong keepFrom, ReplyBuffer? replies, Func<byte[]> encode)
    {
        Commands = commands;
        LastIndex = lastIndex;
        KeepFrom = keepFrom;
        _replies = replies;
        _encode = encode;
    }

    /// <summary>The commands in log order, without duplicates. Store the record even if there are none.</summary>
    public IReadOnlyList<PersistentCommand> Commands { get; }

    /// <summary>The index under which to store the record.</summary>
    public ulong LastIndex { get; }

    /// <summary>Records with a lower index are no longer needed and should be deleted.</summary>
    public ulong KeepFrom { get; }

    /// <summary>Set if the batch raises the application version. It then has no commands.</summary>
    internal VersionRise? Rise { get; init; }

    /// <summary>Set if the group must vote on the results before they are committed.</summary>
    internal HeldTransaction? Held { get; init; }

    /// <summary>The last entry requests an erasure, so the next snapshot must hold nothing that was deleted.</summary>
    internal bool EndsWithErasure { get; init; }

    /// <summary>Its transaction may rewrite much of the database.</summary>
    internal bool IsBulk => Rise is not null || EndsWithErasure;

    /// <summary>Whether a record was created after the last reply.</summary>
    internal bool IsRecorded { get; private set; }

    /// <summary>Sets or replaces a command's reply, which is empty by default.</summary>
    /// <param name="command">One of <see cref="Commands"/>.</param>
    /// <param name="bytes">Copied. The size limit of <see cref="ReplyWriter.Reply"/> applies.</param>
    /// <exception cref="ArgumentException">The command is not from this batch.</exception>
    /// <exception cref="InvalidOperationException">ApplyAsync has completed.</exception>
    public void Reply(in PersistentCommand command, ReadOnlySpan<byte> bytes)
    {
        ThrowIfClosed();
        if (Commands.Count == 0 || command.Index < Commands[0].Index || command.Index > LastIndex)
        {
            throw new ArgumentException($"The command at index {command.Index} is not in this batch.", nameof(command));
        }

        IsRecorded = false;
        _replies!.Add(command.Index, bytes);
    }

    /// <summary>Returns the progress record. Call it after the last <see cref="Reply"/>, and again if you retry the
    /// transaction.</summary>
    /// <exception cref="InvalidOperationException">ApplyAsync has completed.</exception>
    public byte[] CreateRecord()
    {
        ThrowIfClosed();
        IsRecorded = true;
        return _encode();
    }

    internal void Close() => _isClosed = true;

    private void ThrowIfClosed()
    {
        if (_isClosed)
        {
            throw new InvalidOperationException("A batch can be used only until ApplyAsync completes.");
        }
    }
}
