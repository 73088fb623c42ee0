using System;
using System.Diagnostics;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Typed;

namespace CoreEngine.Clients.Calling;

/// <summary>How a call is made.</summary>
/// <param name="Timeout">How long it waits for a replica, and is repeated.</param>
/// <param name="MayRepeat">It may be sent again although an attempt may have run.</param>
internal readonly record struct CallTerms(TimeSpan Timeout, bool MayRepeat)
{
    /// <summary>The time counts from the start of an outage, so that requests do not wait one after another.</summary>
    internal bool FailsFast { get; init; }

    /// <summary>The call ends at its timeout even while a replica has it.</summary>
    internal bool HasDeadline { get; init; }

    /// <summary>Adapts the call to the release of the replica with this ID. It throws if that cannot be done.</summary>
    internal Action<Call, ServiceState, uint>? Fit { get; init; }

    /// <summary>Brings the call's durations up to date when it is sent, after all its waits on this client.</summary>
    internal Action<Call>? Renew { get; init; }
}

/// <summary>The end of a call.</summary>
/// <param name="Reply">Null if no replica has answered.</param>
/// <param name="MayHaveRun">An attempt may have taken effect, whatever the reply says.</param>
/// <param name="Cause">Why there is no reply.</param>
internal readonly record struct Answer(Reply? Reply, bool MayHaveRun, string Cause = "")
{
    internal const string Overloaded = "this client has too many unfinished calls";

    internal bool IsOverloaded => Cause is Overloaded;

    /// <summary>Rethrows what the call has thrown on the replica.</summary>
    internal Reply? Checked => Reply?.Failure is { } failure ? throw failure.ToException() : Reply;
}

/// <summary>Takes each call to a replica, and decides whether to send it again. Thread-safe.</summary>
internal sealed class Caller(ReplicaLink link, CallTelemetry telemetry)
{
    private const int PauseMsMin = 10;
    private const int PauseMsMax = 250;

    /// <summary>A replica answers at a read's deadline, and that answer needs time to arrive.</summary>
    private static readonly TimeSpan ReplyGrace = TimeSpan.FromMilliseconds(250);

    private int _calls;
    private long _bytes;

    internal ReplicaLink Link => link;

    internal WatchSlots Watches { get; } = new();

    /// <summary>The first attempt is queued before this returns, so calls keep their order on a connection.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled. The call may still run.</exception>
    internal async Task<Answer> CallAsync(Call call, CallTerms terms, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        using Activity? span = CallTelemetry.StartCalling(call);
        int bytes = call.CalculateSize();
        if (bytes > ClientLimits.MessageBytesMax - (2 * ClientLimits.BatchBytes))
        {
            throw new ArgumentException(
                $"The call has {bytes} bytes, which is more than a client can send.", nameof(call));
        }

        bool fits = Interlocked.Increment(ref _calls) <= ClientLimits.QueuedCallsMax
            & Interlocked.Add(ref _bytes, bytes) <= ClientLimits.QueuedBytesMax;
        Answer answer = new(null, false, Answer.Overloaded);
        try
        {
            return answer = fits ? await RepeatAsync(call, bytes, terms, token).ConfigureAwait(false) : answer;
        }
        finally
        {
            _ = Interlocked.Decrement(ref _calls);
            _ = Interlocked.Add(ref _bytes, -bytes);
            telemetry.Count(call.Service, call.Method, answer.Reply, span);
        }
    }

    /// <summary>Whether another replica, or this one in a moment, may well give a better reply.</summary>
    private static bool IsWorthRepeating(Reply reply, bool mayRepeat)
    {
        Reason? refusal = reply.Command?.Evidence?.Refusal ?? reply.Query?.Evidence?.Refusal;
        return reply.HasDeclined
            || (mayRepeat && reply.Command?.Outcome == CommandReply.Types.Outcome.Unknown)
            || (RefusalCode?)refusal?.Code is RefusalCode.Closing or RefusalCode.Removed or RefusalCode.GroupFaulted
                or RefusalCode.ReplicaPaused or RefusalCode.WitnessServesNothing or RefusalCode.NoLeader
                or RefusalCode.NotLeader or RefusalCode.NoQuorum or RefusalCode.NoAnchor or RefusalCode.Superseded
                or RefusalCode.LinkFull or RefusalCode.DiskStalled or RefusalCode.TransferInProgress
                or RefusalCode.StateMachineBusy;
    }

    private async Task<Answer> RepeatAsync(Call call, int bytes, CallTerms terms, CancellationToken token)
    {
        long start = Ambient.Time.GetTimestamp();
        TimeSpan timeout = terms.FailsFast ? terms.Timeout - link.Downtime : terms.Timeout;
        Answer last = default;
        for (int pauseMs = PauseMsMin; ; pauseMs = int.Min(2 * pauseMs, PauseMsMax))
        {
            if ((link.Current ?? await ConnectAsync(Left(), token).ConfigureAwait(false)) is not { } connection)
            {
                return last with { Cause = link.Problem ?? last.Cause ?? "no replica took the call" };
            }

            Reply? reply = await AttemptAsync(connection, call, bytes, terms, Left(), token).ConfigureAwait(false);
            last = Add(last, reply, connection);
            bool repeats = reply is null ? terms.MayRepeat : IsWorthRepeating(reply, terms.MayRepeat);
            if (!repeats || last.IsOverloaded || Left().TotalMilliseconds <= pauseMs)
            {
                return last;
            }

            // The earlier attempt's message may still be waiting to be written.
            call = call.Clone();
            await Ambient.Delay(connection.IsUsable ? pauseMs : 0, token).ConfigureAwait(false);
        }

        TimeSpan Left() => timeout - Ambient.Time.GetElapsedTime(start);
    }

    private static Answer Add(in Answer earlier, Reply? reply, Connection connection) => reply switch
    {
        null => new(null, true, $"{connection.Address} did not reply: {connection.Cause ?? "the time is up"}"),
        { Declined: Answer.Overloaded } => new(null, earlier.MayHaveRun, reply.Declined),
        { HasDeclined: true } => new(null, earlier.MayHaveRun, $"{connection.Address} declined: {reply.Declined}"),
        _ => new(reply, earlier.MayHaveRun || reply.Command?.Outcome == CommandReply.Types.Outcome.Unknown),
    };

    private async Task<Connection?> ConnectAsync(TimeSpan timeout, CancellationToken token)
    {
        for (long start = Ambient.Time.GetTimestamp(); !link.IsStopped;)
        {
            TimeSpan left = timeout - Ambient.Time.GetElapsedTime(start);
            if (link.Current is var connection && (connection is not null || left <= TimeSpan.Zero))
            {
                return connection;
            }

            await link.WhenConnected().WaitAsync(left + TimeSpan.FromMilliseconds(1), Ambient.Time, token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            token.ThrowIfCancellationRequested();
        }

        return null;
    }

    private static Task<Reply?> AttemptAsync(
        Connection connection, Call call, int bytes, in CallTerms terms, TimeSpan left, CancellationToken token)
    {
        try
        {
            if (terms.Fit is { } fit && connection.Find(call.Service) is { } service)
            {
                fit(call, service, connection.State!.Replica);
            }
        }
        catch (CommandRefusedException refused)
        {
            return Task.FromResult<Reply?>(call.Refuse(refused.Refusal, refused.Message));
        }

        var attempt = new Attempt(call, bytes, terms.MayRepeat)
        {
            IsUrgent = terms.HasDeadline || call.Lock is not null
                || call.Query?.Freshness?.Level == Freshness.Types.Level.Local,
            Renew = terms.Renew,
            DueMs = Ambient.TickCount + (long)left.TotalMilliseconds,
        };
        connection.Start(attempt);
        TimeSpan limit = terms.HasDeadline ? new TimeSpan(long.Max(left.Ticks, 0)) + ReplyGrace
            : Timeout.InfiniteTimeSpan;
        return token.CanBeCanceled || terms.HasDeadline ? WaitAsync(connection, attempt, limit, token) : attempt.Task;
    }

    private static async Task<Reply?> WaitAsync(
        Connection connection, Attempt attempt, TimeSpan limit, CancellationToken token)
    {
        await ((Task)attempt.Task).WaitAsync(limit, Ambient.Time, token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!attempt.Task.IsCompleted)
        {
            connection.Cancel(attempt);
            token.ThrowIfCancellationRequested();
        }

        return attempt.Task.IsCompleted ? await attempt.Task.ConfigureAwait(false) : null;
    }
}
