using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Reads;

namespace CoreEngine.Apply;

/// <summary>A persistent state machine that keeps no part of a batch, so that commands need not be copied.</summary>
internal interface IBorrowsCommands;

/// <summary>A state machine that can have several views at once, while a journal holds the later changes.</summary>
internal interface IJournaledViews
{
    /// <summary>Any thread.</summary>
    long JournalBytes { get; }
}

/// <summary>Drives an <see cref="IPersistentStateMachine"/>.</summary>
/// <remarks>
/// After a restart the log is replayed from the snapshot as for any group, which rebuilds the session table. Up to
/// <see cref="ResumeIndex"/>, the replies come from the database's progress records and the state machine
/// sees no commands. Runs on workers, one call at a time.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer, and the application may keep its token")]
internal sealed class PersistentStore(GroupContext group, IPersistentStateMachine machine)
{
    private const int PageRecords = 64;

    /// <summary>A batch deletes the records of this many entries, plus twice as many as it adds.</summary>
    private const ulong PruneEntries = 4096;

    private readonly (ClusterId Cluster, ulong Group) _owner =
        (group.Shard.Log.Identity.Cluster, Digest.Of(Encoding.UTF8.GetBytes(group.Name)).First ^ group.Id);

    private readonly CancellationTokenSource _stopped = new();
    private readonly Queue<ProgressRecord> _page = new();
    private readonly List<PersistentCommand>? _borrowed = machine is IBorrowsCommands ? [] : null;
    private readonly bool _isTyped = machine is ITypedMachine;
    private bool _isPartlyRestored;

    /// <summary>The batch's last entry that was replayed from a record that does not mark rejections, or 0.</summary>
    private ulong _unmarked;

    /// <summary>A restore has returned. It is recorded only after the snapshot and digest have been verified.</summary>
    private bool _isRestored;

    /// <summary>The index of the database's newest record.</summary>
    private ulong _stored;

    /// <summary>The log's trim point. No replay starts before it.</summary>
    private ulong _keepFrom;

    /// <summary>Records below this index have been deleted. Null if there is no readable oldest record.</summary>
    private ulong? _pruned;
    private ulong _replayableFrom;

    /// <summary>The database has outlived its data directory or its snapshot, and has deleted the records of the
    /// entries that the group sends next.</summary>
    internal bool HasOutlivedLog =>
        group.Frontiers.Applied + 1 < _replayableFrom && (group.Shard.Options.Join || HasLostSnapshot);

    private bool HasLostSnapshot =>
        group.Shard.Snapshots.CorruptOf(group.Id) is not null && group.Configuration.Members.Length > 1;

    /// <summary>The database already included the last snapshot that it was given.</summary>
    internal bool HasSkippedSnapshot { get; private set; }

    internal bool IsOpen => ResumeIndex != ulong.MaxValue;

    /// <summary>The database's index when it was opened; the maximum before that.</summary>
    internal ulong ResumeIndex { get; private set; } = ulong.MaxValue;

    /// <summary>Whether <see cref="ApplyAsync"/> should run even without entries.</summary>
    internal bool HasWork => (!IsOpen && !group.Options.OpensDatabaseLazily) || _isRestored || HasChore;

    /// <summary>Runs once, before the next batch. The shard's thread sets it while it is null.</summary>
    internal Func<CancellationToken, Task>? Chore { get; set; }

    private bool HasChore => Chore is not null && !_isPartlyRestored;

    /// <summary>Set once, if the group votes on the database's results.</summary>
    internal HeldTransaction? Held { get; set; }

    /// <summary>Why the database cannot be used with this log, once a call has thrown for that reason.</summary>
    internal EngineFault? Fault { get; private set; }

    /// <summary>The shard's thread. The token's callbacks run on the thread pool.</summary>
    internal void Cancel()
    {
        _ = _stopped.CancelAsync();
        Held?.Close();
    }

    /// <summary>The shard's thread, before each job. Refuses reads that would see more than their index says.</summary>
    internal void Prepare(List<ReadyRead> queries)
    {
        ulong applied = group.Frontiers.Applied;
        _keepFrom = ulong.Min(group.Frontiers.Trimmed, applied);
        for (int i = 0; i < queries.Count && applied < ResumeIndex; i++)
        {
            if (queries[i].Point.IsGranted)
            {
                var refusal = new Refusal(RefusalCode.NotReached, applied, ResumeIndex);
                queries[i] = new ReadyRead(queries[i].Request, ReadResult.Refused(refusal));
            }
        }
    }

    /// <param name="log">Whole entries, all on one side of the resume index. May be empty.</param>
    internal async ValueTask ApplyAsync(
        ReadOnlyMemory<byte> log, SessionStage sessions, BatchProgress progress, ApplyMemory memory)
    {
        await OpenAsync().ConfigureAwait(false);
        if (_isRestored)
        {
            await MarkAsync(_stored, isRestoring: false).ConfigureAwait(false);
        }

        if (HasChore)
        {
            (Func<CancellationToken, Task> chore, Chore) = (Chore!, null);
            await chore(_stopped.Token).ConfigureAwait(false);
        }

        ReplyBuffer replies = memory.Replies;
        replies.Clear();
        progress.Restored = memory.Restored;
        sessions.BeginBatch(progress);
        while (!log.IsEmpty)
        {
            if (_isPartlyRestored)
            {
                throw Reject("was being restored from a snapshot that no longer exists");
            }

            CommittedBatch run = sessions.BeginRun(log.Span, progress, out int length, out _);
            ValueTask work = run.First <= _stored
                ? ReplayAsync(log[..length], replies, progress.Rise)
                : CommitAsync(CreateBatch(run, log[..length], sessions, replies, progress.Rise));
            progress.Index = run.First;
            await work.ConfigureAwait(false);
            sessions.EndRun(replies);
            log = log[length..];
        }
    }

    /// <summary>The shard's thread, after a batch: outcomes that the database has not stored are unknown.</summary>
    internal void ForgetUnmarked(IndexRuns rejected)
    {
        if (_unmarked > 0)
        {
            rejected.Reset(_unmarked);
            _unmarked = 0;
        }
    }

    /// <summary>Restores a snapshot, unless the database already includes it.</summary>
    internal async ValueTask RestoreAsync(ulong index, PipeReader reader, CancellationToken token)
    {
        await OpenAsync().ConfigureAwait(false);
        _page.Clear();
        HasSkippedSnapshot = index <= _stored && !_isPartlyRestored;
        if (HasSkippedSnapshot)
        {
            return;
        }

        if (index < _stored)
        {
            throw Reject("was being restored from a snapshot that no longer exists");
        }

        // A restore that is repeated has its record already.
        if (index > _stored)
        {
            await MarkAsync(index, isRestoring: true).ConfigureAwait(false);
        }

        _isRestored = false;
        await machine.RestoreAsync(reader, token).ConfigureAwait(false);
        _isRestored = true;
    }

    private async ValueTask OpenAsync()
    {
        if (IsOpen)
        {
            return;
        }

        if (group.EngineOptions.Directory is [_, ..] directory)
        {
            (machine as IWaitsForSpace)?.AssumeDirectory(directory);
        }

        try
        {
            _stored = await machine.OpenAsync(_stopped.Token).ConfigureAwait(false);
            await ReadPageAsync(_stored).ConfigureAwait(false);
            if (_stored > 0 && await machine.ReadRecordsAsync(0, 1, _stopped.Token).ConfigureAwait(false) is [var item])
            {
                ProgressRecord? oldest = ProgressRecord.Decode(item);
                _pruned = oldest?.Last;
                _replayableFrom = oldest?.First ?? 0;
            }
        }
        catch (Exception error)
        {
            Fault ??= new EngineFault(
                $"the database of group '{group.Name}' cannot be opened: {error.Message.TrimEnd('.')}; "
                + "fix the cause and restart. If a SQLite file is corrupt, first run 'coreengine repair "
                + "discard-database'",
                error);
            throw;
        }

        _ = _page.TryDequeue(out ProgressRecord? newest);
        if ((newest?.Last ?? 0) != _stored || _page.Count > 0)
        {
            throw Reject($"reports index {_stored} from OpenAsync, which is not that of its newest progress record");
        }

        _isPartlyRestored = newest is { IsRestoring: true };
        ResumeIndex = _stored;
    }

    private async ValueTask ReadPageAsync(ulong from)
    {
        foreach (byte[] item in await machine.ReadRecordsAsync(from, PageRecords, _stopped.Token).ConfigureAwait(false))
        {
            ProgressRecord record = ProgressRecord.Decode(item)
                ?? throw Reject($"has a progress record at or after index {from} that is corrupt or too new");
            if (record.Owner != _owner)
            {
                throw Reject(record.Owner.Cluster == _owner.Cluster
                    ? "belongs to another group"
                    : $"belongs to cluster {record.Owner.Cluster}, not {_owner.Cluster}");
            }

            _page.Enqueue(record);
        }
    }

    private async ValueTask ReplayAsync(ReadOnlyMemory<byte> log, ReplyBuffer replies, VersionRise? rise)
    {
        for (; !log.IsEmpty; log = log[RecordHeader.SizeAt(log.Span, out _)..])
        {
            ulong index = RecordHeader.IndexOf(log.Span);
            if (_page.Count == 0)
            {
                await ReadPageAsync(index).ConfigureAwait(false);
            }

            if (!_page.TryPeek(out ProgressRecord? record) || index < record.First || index > record.Last)
            {
                throw Reject($"is at index {_stored} but has no progress record for index {index}: the data "
                    + "directory is much older than the database, or records were deleted");
            }

            if (!record.TryReplay(log.Span, replies))
            {
                throw Reject($"has applied entries {index} to {_stored}, which are not in this log: the data "
                    + "directory was rolled back or the group was created again");
            }

            rise?.Failure = record.HasFailedRise ? "It failed before this start." : null;
            _unmarked = record.MarksRejections ? _unmarked : index;
            if (index == record.Last)
            {
                _ = _page.Dequeue();
            }
        }
    }

    private PersistentBatch CreateBatch(
        in CommittedBatch run, ReadOnlyMemory<byte> log, SessionStage sessions, ReplyBuffer replies, VersionRise? rise)
    {
        Invariant.Holds(run.First == _stored + 1);
        List<PersistentCommand> commands = _borrowed ?? new(run.Count);
        foreach (CommittedEntry entry in run)
        {
            ReadOnlyMemory<byte> bytes = _borrowed is not null && log.Span.Overlaps(entry.Command, out int offset)
                ? log.Slice(offset, entry.Command.Length)
                : entry.Command.ToArray();
            commands.Add(new PersistentCommand(entry.Index, entry.Term, entry.Stamp, bytes));
        }

        (ulong first, ulong last) = (run.First, _stored + (ulong)run.Count);

        // Deleting the records of a whole trimmed log in one transaction would hold up its commands for seconds.
        ulong keepFrom = ulong.Min(_keepFrom, (_pruned ?? _keepFrom) + PruneEntries + (2 * (ulong)run.Count));
        HeldTransaction? held = commands.Count > 0 || rise is not null ? Held : null;
        held?.Begin(first, last);
        return new PersistentBatch(commands, last, keepFrom, replies, Encode)
        {
            Rise = rise,
            Held = held,
            EndsWithErasure = sessions.ErasedAt == last,
        };

        byte[] Encode()
        {
            ReadOnlySpan<byte> entries = ProgressRecord.EncodeEntries(log.Span, sessions, replies, _isTyped);
            return ProgressRecord.Encode(
                _owner, first, last, isRestoring: false, entries, _isTyped, hasFailedRise: rise?.Failure is not null);
        }
    }

    private ValueTask MarkAsync(ulong index, bool isRestoring)
    {
        (_isPartlyRestored, _isRestored) = (isRestoring, false);
        return CommitAsync(new PersistentBatch(
            [], index, index, null, () => ProgressRecord.Encode(_owner, index + 1, index, isRestoring, default)));
    }

    private async ValueTask CommitAsync(PersistentBatch batch)
    {
        try
        {
            _stopped.Token.ThrowIfCancellationRequested();
            await machine.ApplyAsync(batch, _stopped.Token).ConfigureAwait(false);
        }
        finally
        {
            batch.Close();
            _borrowed?.Clear();
        }

        _pruned = ulong.Max(_pruned ?? 0, batch.KeepFrom);
        _stored = batch.IsRecorded
            ? batch.LastIndex
            : throw Reject("lacks a valid progress record: ApplyAsync must call CreateRecord after its last Reply");
    }

    private InvalidOperationException Reject(string problem)
    {
        Fault = new EngineFault(
            $"the database of group '{group.Name}' {problem}. Restart with the database that belongs to this data "
            + "directory, or with an empty one, which is rebuilt from the snapshot and the log. For SQLite, run "
            + "'coreengine repair discard-database'",
            null);
        return new InvalidOperationException(Fault.Reason);
    }
}
