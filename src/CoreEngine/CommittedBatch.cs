using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using CoreEngine.Apply;
using CoreEngine.Model;
using CoreEngine.Proposals;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>Committed entries in order, read in place from the log's memory.</summary>
public readonly ref struct CommittedBatch
{
    private readonly ReadOnlySpan<byte> _records;
    private readonly BatchProgress _progress;

    internal CommittedBatch(ReadOnlySpan<byte> records, ulong first, int count, BatchProgress progress)
    {
        _records = records;
        _progress = progress;
        First = first;
        Count = count;
    }

    /// <summary>The first index in the batch. The engine's own entries have indexes but are not enumerated.</summary>
    public ulong First { get; }

    /// <summary>The number of entries, including the engine's own.</summary>
    public int Count { get; }

    internal ReadOnlySpan<byte> Records => _records;

    /// <summary>Returns an enumerator over the application's commands.</summary>
    public Enumerator GetEnumerator() => new(_records, _progress);

    /// <summary>Reads entries one by one without copying.</summary>
    public ref struct Enumerator
    {
        private readonly BatchProgress _progress;
        private ReadOnlySpan<byte> _rest;
        private ReadOnlySpan<byte> _record;
        private ReadOnlySpan<byte> _command;

        internal Enumerator(ReadOnlySpan<byte> records, BatchProgress progress)
        {
            _rest = records;
            _progress = progress;
        }

        /// <summary>The current entry.</summary>
        public readonly CommittedEntry Current => new(_record, _command);

        /// <summary>Advances to the next application command.</summary>
        /// <exception cref="OperationCanceledException">The engine is being disposed and its close timeout has
        /// expired. The remaining entries stay in the log.</exception>
        public bool MoveNext()
        {
            while (!_rest.IsEmpty)
            {
                _progress.ThrowIfInterrupted();
                if (EntryCodec.TryReadCommand(_rest, out int length, out _command))
                {
                    _record = _rest[..length];
                    _rest = _rest[length..];
                    _progress.Index = RecordHeader.IndexOf(_record);
                    return true;
                }

                RecordHeader header = RecordHeader.Read(_rest);
                int size = RecordHeader.SizeOf(header.BodyLength);
                _record = _rest[..size];
                _rest = _rest[size..];
                if (EntryCodec.IsCommand(header))
                {
                    int before = EntryCodec.BodyMin(header);
                    _command = _record.Slice(RecordHeader.Bytes + before, header.BodyLength - before);
                    _progress.Index = header.Index;
                    return true;
                }

                if (TryShow(header))
                {
                    return true;
                }
            }

            return false;
        }

        /// <summary>For a copy that looks ahead: passes the next entry if it is a plain command.</summary>
        internal bool TrySkipPlain(out ReadOnlySpan<byte> command)
        {
            command = default;
            if (_rest.IsEmpty || !EntryCodec.TryReadCommand(_rest, out int length, out command))
            {
                return false;
            }

            _rest = _rest[length..];
            return true;
        }

        /// <summary>
        /// Handles any record but a simple command. Returns false if it is hidden from the state machine.
        /// </summary>
        private bool TryShow(in RecordHeader header)
        {
            bool read = EntryCodec.TryRead(header, _record, out Entry entry);
            Invariant.Holds(read);
            if ((entry.Flags & EntryFlags.OwnMask) != 0 || _progress.Hides(entry.Flags, header.Index))
            {
                return false;
            }

            _progress.Index = header.Index;
            _command = (entry.Flags & EntryFlags.Packed) == 0 ? entry.Payload
                : _progress.Stage?.Rows is not null && HasTransaction(entry) ? default
                : _progress.Restored.Restore(entry.Payload);
            return true;
        }

        /// <summary>The leader has run the command, so the replicas need only its changes.</summary>
        private static bool HasTransaction(in Entry entry) =>
            ResultHead.Read(entry.Result, out _).Kind is ResultKind.Whole or ResultKind.Last;
    }
}

/// <summary>A committed command. Valid only during the call to <see cref="IStateMachine.Apply"/>.</summary>
public readonly ref struct CommittedEntry
{
    private readonly ReadOnlySpan<byte> _record;

    /// <param name="record">A complete, validated record.</param>
    /// <param name="command">The command as it was proposed.</param>
    internal CommittedEntry(ReadOnlySpan<byte> record, ReadOnlySpan<byte> command)
    {
        _record = record;
        Command = command;
    }

    /// <summary>The entry's index in the log.</summary>
    public ulong Index => RecordHeader.IndexOf(_record);

    /// <summary>The term in which it was appended.</summary>
    public ulong Term => RecordHeader.TermOf(_record);

    /// <summary>The leader's hybrid logical clock timestamp: Unix milliseconds in the upper 48 bits and a counter in
    /// the lower 16. It increases with the index.</summary>
    public ulong Stamp => EntryCodec.StampOf(_record);

    /// <summary>The command's bytes, as proposed. Valid while the batch is.</summary>
    public ReadOnlySpan<byte> Command { get; }

    /// <inheritdoc cref="Entry.Result"/>
    internal ReadOnlySpan<byte> Result => EntryCodec.ResultOf(_record);

    internal Protocol.EntryOrigin Origin => EntryCodec.OriginOf(_record);
}

/// <summary>Tracks the state machine's position in a batch, so that a fault can name the entry.</summary>
internal sealed class BatchProgress
{
    private DecompressedCommands? _restored;
    private bool _isInterrupted;

    /// <summary>Identifies duplicate commands; null if there are no sessions.</summary>
    internal SessionStage? Stage { get; set; }

    internal ulong Index { get; set; }

    /// <summary>Set if the batch is one entry that raises the application version.</summary>
    internal VersionRise? Rise { get; set; }

    internal DecompressedCommands Restored
    {
        get => _restored ??= new DecompressedCommands();
        set => _restored = value;
    }

    /// <summary>Whether the entry is hidden from the state machine, for example as a duplicate.</summary>
    internal bool Hides(EntryFlags flags, ulong index) =>
        (flags & EntryFlags.Key) != 0 && Stage is not null && Stage.Hides(flags, index);

    /// <summary>Any thread.</summary>
    internal void Interrupt() => Volatile.Write(ref _isInterrupted, true);

    /// <summary>Ending the enumeration quietly instead would let the application record the batch as applied.</summary>
    internal void ThrowIfInterrupted()
    {
        if (Volatile.Read(ref _isInterrupted))
        {
            ThrowInterrupted();
        }
    }

    [DoesNotReturn]
    private static void ThrowInterrupted() => throw new OperationCanceledException(
        "The engine is being disposed and CloseTimeout has expired; the rest of the batch stays in the log.");
}
