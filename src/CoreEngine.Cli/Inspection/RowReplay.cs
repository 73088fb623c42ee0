using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Cli.Inspection;

/// <summary>Computes a group's rows from its snapshot and the entries that follow, without its class.</summary>
/// <remarks>Add the snapshot's chunks, end the snapshot, and then apply entries. They pass through a replica's
/// <see cref="SessionStage"/>, because a transaction that was superseded or repeated is in the log too.</remarks>
internal sealed class RowReplay : IRowState
{
    /// <summary>The reader runs within each flush, so only one chunk is held beside the rows.</summary>
    private readonly Pipe _state = new(new(
        readerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0, useSynchronizationContext: false));

    private readonly Task<RowSnapshot?> _snapshot;
    private readonly SessionStage _stage;
    private readonly Queue<byte[]> _sessions = [];
    private readonly ByteBuffer _releases = new();
    private readonly BatchProgress _progress = new();
    private readonly ReplyBuffer _replies = new();
    private ReleaseLedger _ledger = new();

    /// <summary>The parts of a transaction whose last entry is still to come.</summary>
    private readonly List<byte[]> _parts = [];

    internal RowReplay()
    {
        _stage = new() { Rows = this };
        _snapshot = RowSnapshot.ReadAsync(_state.Reader, default);
    }

    public ulong Position => Rows.Position;

    public bool IsBeginning => Position == 0 && _parts.Count > 0;

    public bool NeedsWorker => false;

    /// <summary>Empty before the first transaction.</summary>
    internal RowVersion Rows { get; private set; } = new();

    /// <summary>That of the last entry that was applied, or of the snapshot.</summary>
    internal ulong Index { get; private set; }

    /// <summary>No later entry is known to be committed.</summary>
    internal ulong Committed { get; set; }

    /// <summary>The transactions that were applied after <see cref="Committed"/>.</summary>
    internal long Unconfirmed { get; private set; }

    public void WorkerStarting()
    {
    }

    public void WorkerReturned()
    {
    }

    internal void AddChunk(SnapshotSection section, ReadOnlySpan<byte> raw)
    {
        if (section == SnapshotSection.Sessions)
        {
            _sessions.Enqueue(raw.ToArray());
        }
        else if (section == SnapshotSection.Releases)
        {
            _releases.Raw(raw);
        }
        else if (section == SnapshotSection.Machine && !_snapshot.IsCompleted)
        {
            _state.Writer.Write(raw);
            _ = _state.Writer.FlushAsync().AsTask();
        }
    }

    /// <param name="index">The snapshot's; 0 if there is none.</param>
    /// <exception cref="InvalidDataException">The snapshot is malformed.</exception>
    internal async Task EndSnapshotAsync(ulong index)
    {
        await _state.Writer.CompleteAsync();
        RowSnapshot? snapshot = await _snapshot;
        (Index, Rows) = (index, snapshot?.Rows is { Position: > 0 } rows ? rows : Rows);
        _parts.AddRange(snapshot?.Parts ?? []);
        _ledger = ReleaseLedger.Read(_releases.Written)
            ?? throw new InvalidDataException("The snapshot's releases are malformed.");
        if (_sessions.Count > 0)
        {
            _stage.Restore(SessionTableCodec.TryRead(_sessions, out SessionTable table, out string reason)
                ? table
                : throw new InvalidDataException($"The snapshot's sessions are malformed: {reason}."));
        }
    }

    /// <param name="record">The intact entry after <see cref="Index"/>.</param>
    /// <exception cref="InvalidDataException">Its transaction is malformed.</exception>
    internal void Apply(ReadOnlySpan<byte> record)
    {
        Invariant.Holds(RecordHeader.IndexOf(record) == Index + 1);
        Index++;
        FollowRules(record);
        _replies.Clear();
        _stage.BeginBatch(_progress);
        foreach (CommittedEntry entry in _stage.BeginRun(record, _progress, out _, out _))
        {
            _replies.Add(Index, Apply(ResultHead.Read(entry.Result, out ReadOnlySpan<byte> body), body));
        }

        _stage.EndRun(_replies);
    }

    /// <summary>These two entries change how the session table keeps its keys.</summary>
    private void FollowRules(ReadOnlySpan<byte> record)
    {
        if (ReleaseEntry.IsIn(record, out Entry entry)
            && ReleaseEntry.Read(entry.Payload) is { Action: ReleaseAction.Activate or ReleaseAction.SetSecret } rule
            && _ledger.Accepts(rule))
        {
            _ledger.Execute(rule, Index);
        }

        (_stage.IsStrict, _stage.StartsKeyClock) = (_ledger.IsStrict, _ledger.Secret is not null);
    }

    /// <summary>Follows <see cref="RowMachine.Apply"/>, but leaves out an outbox's effects.</summary>
    /// <returns>The reply.</returns>
    private ReadOnlySpan<byte> Apply(ResultHead head, ReadOnlySpan<byte> body)
    {
        if (!TransactionReader.TryRead(
            head, body, Position, _parts, out ReadOnlySpan<byte> reply, out _, out ReadOnlySpan<byte> changes))
        {
            return default;
        }

        Rows.Apply(changes);
        _parts.Clear();
        Rows.Position++;
        Unconfirmed += Index > Committed ? 1 : 0;
        return reply;
    }
}
