using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Generated;
using CoreEngine.Hosting;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Typed;
using Google.Protobuf;

namespace CoreEngine.Clients.Calling;

/// <summary>A replicated class on a client. Its results mean what they mean on a replica.</summary>
/// <param name="stopping">Ends live queries.</param>
internal sealed class RemoteGroup<TMachine>(
    Caller caller, string service, ClientSettings settings, CancellationToken stopping) : IGroup<TMachine>, IRemoteGroup
{
    private static readonly TimeSpan WatchPause = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<object, object> _fits = new();

    public Group Group => throw HostRole.NoEngine();

    public TMachine Machine => throw HostRole.NoEngine();

    public ClusterId Cluster => settings.Cluster;

    public (uint Id, ulong History)? Identity =>
        caller.Link.Last?.Find(service) is { } state ? (state.Group, state.History) : null;

    private long NewDeadlineMs => Ambient.TickCount + (long)settings.Timeout.TotalMilliseconds;

    public ValueTask<CommandResult<TResult>> InvokeCommandAsync<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        IdempotencyKey? key,
        Session? session,
        CancellationToken cancellationToken)
        where TArguments : struct
    {
        key?.ThrowIfDefault();
        _ = session is null ? 0 : throw new ArgumentException(
            "A session belongs to one replica. On a client, pass an idempotency key.", nameof(session));
        MethodFit<TArguments> fit = FitOf(method);
        var call = new Call { Service = service, Command = new() { Method = method.Name, Key = key?.ToMessage() } };
        ByteString json;
        try
        {
            json = call.Command.Arguments = fit.Write(arguments);
        }
        catch (CommandRefusedException refused)
        {
            return new(ResultOf(new(call.Refuse(refused.Refusal, refused.Message), false), method, key));
        }

        // The last repeat may be late, and then wait for its turn. The key must still be known after that.
        bool mayRepeat = key?.RetentionSeconds >= ((2 * settings.Timeout) + ClientLimits.CallAgeMax).TotalSeconds;
        var terms = new CallTerms(settings.Timeout, mayRepeat)
        {
            Fit = (it, state, replica) => it.Command.Arguments = fit.Fit(json, state, replica),
        };
        return ProposeAsync(caller.CallAsync(call, terms, cancellationToken), method, key);
    }

    public ValueTask<QueryResult<TResult>> InvokeQueryAsync<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        Read level,
        CancellationToken cancellationToken)
        where TArguments : struct
    {
        (Call call, CallTerms terms) = Prepare(method, arguments);
        call.Query.Freshness = level.ToMessage();
        terms = level.Timeout is { } timeout ? terms with { Timeout = timeout, HasDeadline = true } : terms;
        return QueryAsync(caller.CallAsync(call, terms, cancellationToken), method);
    }

    public IAsyncEnumerable<TResult> InvokeLiveQueryAsync<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method, TArguments arguments, CancellationToken cancellationToken)
        where TArguments : struct
    {
        (Call call, CallTerms terms) = Prepare(method, arguments);
        return WatchAsync(call, terms, method, cancellationToken);
    }

    private static async ValueTask<CommandResult<T>> ProposeAsync<TArguments, T>(
        Task<Answer> answer, ReplicatedMethod<TArguments, T> method, IdempotencyKey? key)
        where TArguments : struct => ResultOf(await answer.ConfigureAwait(false), method, key);

    private static CommandResult<T> ResultOf<TArguments, T>(
        in Answer answer, ReplicatedMethod<TArguments, T> method, IdempotencyKey? key)
        where TArguments : struct
    {
        // An exception on the replica may have come after the proposal.
        CommandReply? reply = answer.Reply?.Command;
        bool mayHaveRun = answer.MayHaveRun || answer.Reply?.Failure is not null;
        CommandResult<T> result = reply switch
        {
            null or { Outcome: CommandReply.Types.Outcome.Refused } when mayHaveRun =>
                new(new() { Outcome = Outcome.Unknown }, CommandStatus.Unknown),
            null => new(
                new() { Outcome = Outcome.Refused, Refusal = RefusalOf(answer) },
                CommandStatus.Refused,
                error: $"{RefusalOf(answer).Code}: {answer.Cause}"),
            { Outcome: CommandReply.Types.Outcome.Applied } =>
                ReplyCodec.ReadApplied(reply.Evidence.ToReceipt(), reply.Result.Span, method.Result),
            { Outcome: CommandReply.Types.Outcome.Rejected } => new(
                reply.Evidence.ToReceipt(),
                new Rejection(reply.Error, [.. reply.Exception?.Types_ ?? []], method.Rejections)),
            _ => new(reply.Evidence.ToReceipt(), (CommandStatus)reply.Outcome, error: reply.Error),
        };
        return result with { HasKey = key is not null };
    }

    private static Refusal RefusalOf(in Answer answer) =>
        answer.IsOverloaded ? new(RefusalCode.QueueFull, ClientLimits.QueuedCallsMax) : new(RefusalCode.NoReplica);

    private static async ValueTask<QueryResult<TResult>> QueryAsync<TArguments, TResult>(
        Task<Answer> call, ReplicatedMethod<TArguments, TResult> method)
        where TArguments : struct
    {
        Answer answer = await call.ConfigureAwait(false);
        return answer.Reply?.Failure is { ExceptionTypes.Count: > 0 } failure
            && new Rejection(failure.Message, [.. failure.ExceptionTypes], method.Rejections) is
            { Declared: not null } rejection
            ? new(rejection)
            : ResultOf(answer, method);
    }

    private static QueryResult<TResult> ResultOf<TArguments, TResult>(
        in Answer answer, ReplicatedMethod<TArguments, TResult> method)
        where TArguments : struct
    {
        QueryReply? reply = answer.Checked?.Query;
        try
        {
            TResult? value = reply is { IsGranted: true } ? method.Result.Deserialize(reply.Result.Span) : default;
            return new(reply?.Evidence.ToResult() ?? ReadResult.Refused(RefusalOf(answer)), value);
        }
        catch (JsonException error)
        {
            throw new InvalidOperationException(
                $"This client's release cannot read the replica's result of '{method.Name}'. {error.Message}", error);
        }
    }

    private MethodFit<TArguments> FitOf<TArguments, TResult>(ReplicatedMethod<TArguments, TResult> method)
        where TArguments : struct => (MethodFit<TArguments>)_fits.GetOrAdd(
        method, static (_, it) => new MethodFit<TArguments>(it.Name, it.BareArguments), method);

    private (Call, CallTerms) Prepare<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method, TArguments arguments)
        where TArguments : struct
    {
        MethodFit<TArguments> fit = FitOf(method);
        ByteString json;
        try
        {
            json = fit.Write(arguments);
        }
        catch (CommandRefusedException refused)
        {
            throw new InvalidOperationException(
                $"The query '{method.Name}' cannot be sent: {refused.Message}", refused);
        }

        var terms = new CallTerms(settings.Timeout, MayRepeat: true)
        {
            Fit = (it, state, replica) => it.Query.Arguments = fit.Fit(json, state, replica),
        };
        return (new() { Service = service, Query = new() { Method = method.Name, Arguments = json } }, terms);
    }

    /// <summary>Asks for each result that differs from the last. So nothing queues up for a slow reader, and a move
    /// loses nothing.</summary>
    /// <remarks>A waiting call does not show that a quorum is there. So it is not repeated: after a failure, the client
    /// asks for the result even if that is the same.</remarks>
    private async IAsyncEnumerable<TResult> WatchAsync<TArguments, TResult>(
        Call first,
        CallTerms terms,
        ReplicatedMethod<TArguments, TResult> method,
        [EnumeratorCancellation] CancellationToken cancellationToken)
        where TArguments : struct
    {
        using IDisposable slot = caller.Watches.TryTake()
            ?? throw new InvalidOperationException($"The live query '{method.Name}' cannot start. {WatchSlots.Full}");
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping);

        // Null while the last result is known to be current.
        long? dueMs = NewDeadlineMs;
        for (ByteString known = ByteString.Empty; !stop.IsCancellationRequested && !caller.Link.IsStopped;)
        {
            Call call = first.Clone();
            call.Query.Unless = dueMs is null ? known : ByteString.Empty;
            var left = TimeSpan.FromMilliseconds((dueMs - Ambient.TickCount) ?? 0);
            Task<Answer> next = caller.CallAsync(call, terms with { Timeout = left }, stop.Token);
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (stop.IsCancellationRequested)
            {
                break;
            }

            Answer answer = await next.ConfigureAwait(false);
            QueryResult<TResult> result = ResultOf(answer, method);
            RequireLive(method.Name, answer, result.Point.Refusal);
            dueMs = result.IsGranted ? null : RequireTime(method.Name, answer, dueMs);
            TimeSpan wait = result.IsGranted ? TimeSpan.FromMilliseconds(answer.Reply!.Query.PauseMs) : WatchPause;
            Task pause = known.IsEmpty && result.IsGranted ? Task.CompletedTask : Ambient.Delay(wait, stop.Token);
            if (result.IsGranted && Bytes.Share(SHA256.HashData(answer.Reply!.Query.Result.Span)) is var hash
                && hash != known)
            {
                known = hash;
                yield return result.Value!;
            }

            await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>After a failed call: returns when the live query ends unless a replica confirms its result.</summary>
    private long RequireTime(string name, in Answer answer, long? dueMs) =>
        Ambient.TickCount >= dueMs && !caller.Link.IsStopped
            ? throw new InvalidOperationException(
                $"The live query '{name}' has ended, because no replica has confirmed its result within "
                + $"ProposalTimeout. Start it again. {answer.Reply?.Query.Error ?? answer.Cause}")
            : dueMs ?? NewDeadlineMs;

    /// <summary>A replica that has left or stopped the group is no reason to end at once, because the client moves. Nor
    /// is a queue that other calls have filled, as in an outage.</summary>
    private static void RequireLive(string name, in Answer answer, Refusal refusal)
    {
        if (refusal.Code is RefusalCode.NotDeployed or RefusalCode.NotSerializable)
        {
            throw new InvalidOperationException(
                $"The live query '{name}' has ended. {answer.Reply?.Query.Error ?? answer.Cause}");
        }
    }
}
