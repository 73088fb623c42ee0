using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Delivers a group's effects to a sink whenever this replica leads. Start one on every replica.</summary>
/// <remarks>All members are thread-safe and work on any replica.</remarks>
public sealed class OutboxDispatcher : IAsyncDisposable
{
    private const int ListMax = 10_000;

    /// <summary>Below this feature level, a member may run 0.6.0.</summary>
    private const int AcceptLossLevel = 8;

    private static readonly ConditionalWeakTable<Group, OutboxDispatcher> Running = [];

    private readonly IGroup<IOutboxMachine> _group;
    private readonly GroupLog _log;
    private readonly SinkCaller _sink;
    private readonly OutboxOptions _options;
    private readonly OutboxEvents _events;
    private readonly OutboxMonitor _monitor;

    [SuppressMessage("Usage", "CA2213", Justification = "it has no timer, and DisposeAsync may be called again")]
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _run;

    /// <summary>Starts the dispatcher.</summary>
    /// <param name="engine">The group's engine.</param>
    /// <param name="group">A Raft group whose state machine is an <see cref="IOutboxMachine"/>.</param>
    /// <param name="sink">Receives the effects. The dispatcher does not dispose it.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <exception cref="ArgumentException">An argument is not as described, or an option is out of range.</exception>
    /// <exception cref="NotSupportedException">The group uses HotStuff.</exception>
    /// <exception cref="InvalidOperationException">The group already has a dispatcher on this replica.</exception>
    public OutboxDispatcher(Engine engine, Group group, IEffectSink sink, OutboxOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(engine);
        ArgumentNullException.ThrowIfNull(group);
        ArgumentNullException.ThrowIfNull(sink);
        if (group.HotStuffStatus is not null)
        {
            throw new NotSupportedException(
                $"Group '{group.Name}' uses HotStuff, whose leader is not trusted: it could acknowledge effects that "
                + "it never delivered, or claim any fencing token. Use a Raft group for an outbox.");
        }

        if (!engine.Groups.Contains(group))
        {
            throw new ArgumentException($"Group '{group.Name}' is not open in this engine.", nameof(group));
        }

        _options = options ?? new();
        _options.Validate();
        _group = group.As<IOutboxMachine>();
        _log = new GroupLog(engine.Cluster, group);
        _sink = new SinkCaller(sink, _options);
        _events = new OutboxEvents(group.Name, _options.Logger);
        _monitor = new OutboxMonitor(_group, engine.Replica, _log.Source);
        DeliveredEffects.ServeErasures(engine, group, _log);
        _run = Running.TryAdd(group, this) ? Task.Run(RunAsync) : throw new InvalidOperationException(
            $"Group '{group.Name}' already has a dispatcher on this replica. Dispose that one first.");
    }

    /// <summary>Why this replica's latest failed delivery failed, or null if none has.</summary>
    public string? LastFailure => _events.LastFailure;

    /// <summary>What needs an operator's attention: a full backlog, lost effects, or parked, full or overdue keys.
    /// Each text names its cause and remedy, and goes away with the cause.</summary>
    public IReadOnlyList<string> Problems => _monitor.FindProblems(_options.OverdueAfter, LastFailure);

    /// <summary>Reads the size of the backlog, linearizably.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<QueryResult<OutboxStatus>> GetStatusAsync(CancellationToken cancellationToken = default) =>
        _group.QueryAsync(_ => GetLocalStatus(), Read.Linearizable, cancellationToken);

    /// <summary>Reads the size of the backlog as far as this replica has applied it. It needs no quorum.</summary>
    public OutboxStatus GetLocalStatus() => _monitor.GetStatus();

    /// <summary>Returns the first effect of each of the keys that hold the most of this replica's backlog, largest
    /// first. A key's share is by count or by bytes, whichever is closer to the limit. It needs no quorum.</summary>
    /// <param name="limit">The number of keys, from 1 to 10,000.</param>
    /// <exception cref="ArgumentException">The limit is out of range.</exception>
    public IReadOnlyList<PendingEffect> GetLargestKeys(int limit = 10) => _monitor.GetLargestKeys(CheckLimit(limit));

    /// <summary>Lists a key's pending effects in the order of delivery, linearizably.</summary>
    /// <inheritdoc cref="ListParkedAsync"/>
    public ValueTask<QueryResult<IReadOnlyList<PendingEffect>>> ListPendingAsync(
        string key, string? afterId = null, int limit = 100, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        _ = CheckLimit(limit);
        EffectPosition after = ParseId(afterId) ?? default;
        return _group.QueryAsync(
            machine => machine.Backlog.Read<IReadOnlyList<PendingEffect>>((pending, _) =>
                [.. pending.After(Effect.WellFormed(key), after).Take(limit).Select(it => _monitor.Show(pending, it))]),
            Read.Linearizable,
            cancellationToken);
    }

    /// <summary>Lists parked effects, oldest first, linearizably.</summary>
    /// <param name="afterId">The last ID of the previous page, or null to start.</param>
    /// <param name="limit">The size of the page, from 1 to 10,000.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <exception cref="ArgumentException">The limit is out of range, or the ID is not from this group.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public ValueTask<QueryResult<IReadOnlyList<ParkedEffect>>> ListParkedAsync(
        string? afterId = null, int limit = 100, CancellationToken cancellationToken = default)
    {
        _ = CheckLimit(limit);
        EffectPosition after = ParseId(afterId) ?? default;
        return _group.QueryAsync(
            machine => machine.Backlog.Read<IReadOnlyList<ParkedEffect>>(
                (pending, _) => [.. pending.ParkedAfter(after).Take(limit).Select(Describe)]),
            Read.Linearizable,
            cancellationToken);
    }

    /// <summary>Gives a parked effect a new series of attempts.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The retry may still happen.</exception>
    public Task<OutboxResult> RetryAsync(string id, CancellationToken cancellationToken = default) =>
        UnparkAsync(id, discards: false, cancellationToken);

    /// <summary>Deletes a parked effect, so that its key continues. An earlier attempt may have applied it.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled. It may still be deleted.</exception>
    public Task<OutboxResult> DiscardAsync(string id, CancellationToken cancellationToken = default) =>
        UnparkAsync(id, discards: true, cancellationToken);

    /// <summary>Deletes a key's pending effects, parked or not, in one log entry. They are not sent from then on, even
    /// to a restored database. A call that is in flight may still apply some.</summary>
    /// <param name="key">The key.</param>
    /// <param name="throughId">The last effect to delete, or null for all that are pending now. The result is Rejected
    /// unless it is a pending effect of this key.</param>
    /// <param name="cancellationToken">Stops the wait. The effects may still be deleted.</param>
    /// <exception cref="ArgumentException">The ID is not from this group.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async Task<OutboxResult> PurgeAsync(
        string key, string? throughId = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        EffectPosition? through = ParseId(throughId);
        QueryResult<(int, EffectPosition, ulong)> read = await _group.QueryAsync(
            machine => machine.Backlog.Read(Find), Read.Linearizable, cancellationToken).ConfigureAwait(false);
        (int count, EffectPosition last, ulong rewinds) = read.IsGranted ? read.Value : default;
        if (count == 0 || last != (through ?? last))
        {
            return read.IsGranted
                ? new(CommandStatus.Rejected, "The key has no such pending effect. Check it with ListPendingAsync.")
                : new(CommandStatus.Refused, read.Point.Refusal.ToString());
        }

        // An acknowledgement without a sink count removes the effects and retains none, in 0.2.0 too.
        var purge = new ControlCommand.Report(
            new(_group.Group.Status.Term, rewinds), OutboxLimits.EffectsMax, OutboxLimits.BytesMax, [new(last, 0)]);
        _events.Purging(key, count);
        OutboxResult result = await _log.ProposeAsync(purge, cancellationToken).ConfigureAwait(false);

        // An election or a rewind came first, so the call can be repeated.
        return result.Status == CommandStatus.Rejected ? result with { Status = CommandStatus.Refused } : result;

        (int, EffectPosition, ulong) Find(PendingEffects pending, DeliveryHistory history) =>
            pending.After(Effect.WellFormed(key), default).TakeWhile(it => through is null || it.Position <= through)
                .Select((it, i) => (i + 1, it.Position, history.Rewinds)).LastOrDefault();
    }

    /// <summary>Records that you have dealt with <see cref="OutboxStatus.Lost"/>, which ends that problem.</summary>
    /// <param name="lastId">Its <see cref="LostEffects.LastId"/>, so that a later loss is not accepted unseen.</param>
    /// <param name="cancellationToken">Stops the wait. The loss may still be accepted.</param>
    /// <exception cref="ArgumentException">The ID is not from this group.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async Task<OutboxResult> AcceptLossAsync(string lastId, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(lastId);
        var accept = new ControlCommand.AcceptLoss(ParseId(lastId)!.Value);
        if (_group.Group.FeatureLevel >= AcceptLossLevel)
        {
            return await _log.ProposeAsync(accept, cancellationToken).ConfigureAwait(false);
        }

        // A group that is not typed enters the level at its first idempotency key. This command changes nothing.
        var key = IdempotencyKey.Of("coreengine.outbox.level", TimeSpan.FromMinutes(1));
        byte[] nothing = new ControlCommand.Unpark(default, Discards: false).ToBytes();
        _ = await Idempotency.KeyedProposals
            .ProposeAsync(_group.Group.Runtime, nothing, key, default, isReserved: true, cancellationToken)
            .ConfigureAwait(false);
        return new(
            CommandStatus.Refused,
            $"The group must first enter feature level {AcceptLossLevel}. Repeat the call once every member is up "
            + "and runs CoreEngine 0.7.0 or later.");
    }

    /// <summary>Lets the calls in flight finish and records what was delivered, waiting up to
    /// <see cref="OutboxOptions.DrainTimeout"/> for each. Dispose the dispatcher before its engine.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _run.ConfigureAwait(false);
    }

    private static int CheckLimit(int limit) => limit is >= 1 and <= ListMax ? limit
        : throw new ArgumentOutOfRangeException(nameof(limit), limit, $"The limit must be from 1 to {ListMax}.");

    private EffectPosition? ParseId(string? id, [CallerArgumentExpression(nameof(id))] string? name = null) =>
        id is null ? null
        : _log.Source.TryParseId(id, out EffectPosition position) ? position
        : throw new ArgumentException(ForeignId, name);

    private string ForeignId =>
        $"This is not the ID of an effect of group '{_group.Group.Name}'. Use an ID that the dispatcher listed.";

    private ParkedEffect Describe(StoredEffect effect) => new(
        _log.Source.IdOf(effect.Position), effect.Key, effect.Effect.Payload, effect.Parking!.Reason,
        effect.Parking.IsRejected);

    private Task<OutboxResult> UnparkAsync(string id, bool discards, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        return _log.Source.TryParseId(id, out EffectPosition position)
            ? _log.ProposeAsync(new ControlCommand.Unpark(position, discards), cancellationToken)
            : Task.FromResult(new OutboxResult(CommandStatus.Rejected, ForeignId));
    }

    private async Task RunAsync()
    {
        using Meter meter = _monitor.Publish();
        while (await WaitForLeadershipAsync().ConfigureAwait(false) is { } leadership)
        {
            try
            {
                // A leader installs no snapshot, so this backlog stays the state machine's until leadership is lost.
                var loop = new DeliveryLoop(
                    _group.Machine.Backlog, _log, _sink, _options, _events, leadership.FencingToken);
                await loop.RunAsync(leadership.Lost, _stopping.Token).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                // A background task: the error is logged, and delivery starts again.
                _events.Crashed(error);
            }

            await Ambient.Delay(_options.Backoff(1), _stopping.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _ = Running.Remove(_group.Group);
    }

    /// <returns>Null once the dispatcher has stopped or the group was closed.</returns>
    private async Task<Leadership?> WaitForLeadershipAsync()
    {
        try
        {
            while (true)
            {
                Task<EngineFault?> stopped = _group.Group.Stopped;
                try
                {
                    return await _group.Group.WaitForLeadershipAsync(_stopping.Token).ConfigureAwait(false);
                }
                catch (InvalidOperationException)
                {
                    if (stopped.IsCompleted && await stopped.ConfigureAwait(false) is null)
                    {
                        return null;
                    }

                    // A faulted group runs again once it has been rebuilt, and a removed replica can be added again.
                    await Ambient.Delay(TimeSpan.FromSeconds(1), _stopping.Token).ConfigureAwait(false);
                }
            }
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }
}
