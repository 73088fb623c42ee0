using System;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using static CoreEngine.Yjs.Rooms.Outcomes;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Calls <see cref="YjsOptions.OnChange"/> at least once for each of a room's updates. Thread-safe.</summary>
/// <remarks>While a call may be missing, the room's document has a mark with this replica's ID. It does not say which
/// call, so that a burst of edits costs two writes. A repetition therefore reports the whole room.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "the semaphore has no wait handle")]
internal sealed class ChangeReports(RoomServer server, string name, RoomStore store)
{
    internal const string FieldsName = "unreported";

    private const int PauseMsMin = 2000;
    private const int PauseMsMax = 600_000;

    /// <summary>Orders the writes of marks, and guards the next three fields.</summary>
    private readonly SemaphoreSlim _gate = new(1);

    /// <summary>The stored marks that this replica answers for. Null until they have been read.</summary>
    private string[]? _marks;
    private bool _wasWritten;
    private (int Ms, long UntilMs) _pause;

    /// <summary>The updates and repetitions whose calls have not ended.</summary>
    private int _pending;

    /// <summary>A call has failed or was interrupted, and no repetition has begun since.</summary>
    private volatile bool _isOwed;

    /// <summary>Lists the marks of this replica, and of those that have left.</summary>
    internal static async Task<string[]> ReadMarksAsync(Document document)
    {
        Group control = document.Control;
        string[] peers = [.. control.Members.Members.Select(static it => it.Replica).Except([control.Replica])
            .Select(KeyOf)];
        return [.. Granted(await document.Fields(FieldsName).KeysAsync().ConfigureAwait(false))!.Except(peers)];
    }

    /// <summary>Stores an update, and reports its new part.</summary>
    /// <param name="write">Stores it, and passes on what is new once that is on disk.</param>
    internal async Task AddAsync(byte[] update, string? user, Func<Action<byte[]>, Task> write)
    {
        Task reported = Task.CompletedTask;
        _ = Interlocked.Increment(ref _pending);
        try
        {
            await LockedAsync(() => MarkAsync(update)).ConfigureAwait(false);
            await write(added => reported = ReportAsync(added, user)).ConfigureAwait(false);
        }
        catch (CloseException failure) when (failure is { IsStored: false, Reason: not CloseReason.TooLarge })
        {
            // A write with an unknown outcome may take effect later, and its sender's retry is then nothing new.
            _isOwed = true;
            throw;
        }
        finally
        {
            await reported.ConfigureAwait(false);
            _ = Interlocked.Decrement(ref _pending);
        }
    }

    /// <summary>Repeats the calls that are owed, or removes the mark of a quiet room. The room must be loaded.
    /// </summary>
    internal async Task SettleAsync()
    {
        bool repeats = false;
        await LockedAsync(async () =>
        {
            await AdoptAsync().ConfigureAwait(false);
            repeats = _isOwed && Ambient.TickCount >= _pause.UntilMs;
            if (repeats)
            {
                _ = Interlocked.Increment(ref _pending);
                _isOwed = false;
                int pauseMs = int.Clamp(2 * _pause.Ms, PauseMsMin, PauseMsMax);
                _pause = (pauseMs, Ambient.TickCount + pauseMs);
            }
            else if (!_wasWritten)
            {
                await UnmarkAsync().ConfigureAwait(false);
            }

            _wasWritten = false;
        }).ConfigureAwait(false);
        await (repeats ? RepeatAsync() : Task.CompletedTask).ConfigureAwait(false);
    }

    /// <summary>Removes the mark of a room that closes, or leaves the room to a sweeper.</summary>
    internal Task CloseAsync() => LockedAsync(async () =>
    {
        await UnmarkAsync().ConfigureAwait(false);
        if (_marks is not [])
        {
            server.Repeater!.Add(name);
        }
    });

    private static string KeyOf(uint replica) => replica.ToString(CultureInfo.InvariantCulture);

    private async Task LockedAsync(Func<Task> work)
    {
        await _gate.WaitAsync().ConfigureAwait(false);
        try
        {
            await (_marks is null ? AdoptAsync() : Task.CompletedTask).ConfigureAwait(false);
            await work().ConfigureAwait(false);
        }
        finally
        {
            _ = _gate.Release();
        }
    }

    /// <summary>A mark that this room has not written stands for a call that was interrupted.</summary>
    private async Task AdoptAsync()
    {
        string[] stored = await ReadMarksAsync(store.Document).ConfigureAwait(false);
        if (stored.Except(_marks ?? []).Any())
        {
            _isOwed = true;
        }

        _marks = stored;
    }

    private async Task MarkAsync(byte[] update)
    {
        _wasWritten = true;
        string key = KeyOf(store.Control.Replica);
        if (!_marks!.Contains(key) && !store.Read(content => content.Contains(update)))
        {
            // A full replica must still accept deletions, and so their mark.
            var change = new DocumentChange { FreesMemory = true }.Set(store.Document.Fields(FieldsName), key, [1]);
            Require(await store.Document.CommitAsync(change, copies: 1).ConfigureAwait(false));
            _marks = [.. _marks!, key];
        }
    }

    private async Task UnmarkAsync()
    {
        // A call that fails is owed before it stops being pending.
        if (_marks is [_, ..] && Volatile.Read(ref _pending) == 0 && !_isOwed)
        {
            DocumentFields fields = store.Document.Fields(FieldsName);
            DocumentChange change = _marks.Aggregate(new DocumentChange(), (all, key) => all.Remove(fields, key));
            DocumentReceipt receipt = await store.Document.CommitAsync(change, copies: 1).ConfigureAwait(false);
            (_marks, _pause) = (receipt.Outcome == Outcome.Refused ? _marks : [], default);
        }
    }

    private async Task RepeatAsync()
    {
        try
        {
            // This waits for a write that is still in flight.
            Require(await store.Document.CommitAsync(store.NoChange, copies: 1).ConfigureAwait(false));
            await server.LoadAsync(store, default).ConfigureAwait(false);
            await ReportAsync(store.Read(static content => content.Encode()), null).ConfigureAwait(false);
        }
        catch (IOException error)
        {
            _isOwed = true;
            server.Telemetry.RoomFailed(error, name);
        }
        finally
        {
            _ = Interlocked.Decrement(ref _pending);
        }
    }

    private async Task ReportAsync(byte[] update, string? user)
    {
        try
        {
            if (update is not [0, 0])
            {
                await server.Options.OnChange!(new(name, update, user)).AsTask()
                    .WaitAsync(server.Options.Timeouts.Callback, Ambient.Time).ConfigureAwait(false);
            }
        }
        catch (Exception error)
        {
            // The application's code may throw anything. The change is stored, so its sender can go on.
            _isOwed = true;
            server.Telemetry.CallbackFailed(error, name);
        }
    }
}
