using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Generated;
using CoreEngine.Model;
using Google.Protobuf;

namespace CoreEngine.Clients.Serving;

/// <summary>Serves commands, queries and live queries by their names.</summary>
/// <remarks>Arguments are read strictly and proposed as a typed call, so a command is applied whole or refused.
/// </remarks>
internal sealed class ServedGroup(Group group, IReadOnlyDictionary<string, INamedMethod> methods) : IServedService
{
    private readonly IGroup<IStateMachine> _machine = group.As<IStateMachine>();

    /// <summary>The size of each method's last result. A query is not run if such a result would be dropped.</summary>
    private readonly Dictionary<string, StrongBox<int>> _resultBytes =
        methods.ToDictionary(static it => it.Key, static _ => new StrongBox<int>());

    public Group Group => group;

    public IReadOnlyDictionary<string, INamedMethod> Methods => methods;

    public async Task<Reply?> ServeAsync(Call call, CallBudget budget, CancellationToken token)
    {
        ByteString? arguments = call.Command?.Arguments ?? call.Query?.Arguments;
        if (arguments is null)
        {
            return null;
        }

        if (methods.GetValueOrDefault(call.Method) is not { } method || method.IsQuery != (call.Query is not null))
        {
            return call.Refuse(new(RefusalCode.NotDeployed, group.Replica), $"Replica {group.Replica} runs a release "
                + $"without this {(call.Query is null ? "command" : "query")}. Check the method's stored name.");
        }

        if (arguments.Length > Limits.EntryBytesMax)
        {
            return call.Refuse(new(RefusalCode.EntryTooLarge, (ulong)arguments.Length, Limits.EntryBytesMax), null);
        }

        Task<Reply> reply;
        try
        {
            reply = Start(call, method, arguments.IsEmpty ? "{}"u8 : arguments.Span, budget, token);
        }
        catch (JsonException error)
        {
            return call.Refuse(new(RefusalCode.NotSerializable), Failure.Of(error).Message);
        }

        return await reply.ConfigureAwait(false);
    }

    private static byte[] Fit(byte[] json, INamedMethod method, bool isUnary) =>
        isUnary ? method.ToPlainJson(json) : json;

    private static Reply ReplyOf(in CommandResult<byte[]> result, INamedMethod method, bool isUnary) => new()
    {
        Command = new()
        {
            Outcome = (CommandReply.Types.Outcome)result.Status,
            Result = Bytes.Share(result.Status == CommandStatus.Applied ? Fit(result.Reply, method, isUnary) : default),
            Error = result.Error ?? "",
            Exception = result.Rejection is { IsPlain: false } thrown ? new() { Types_ = { thrown.Types } } : null,
            Evidence = result.Receipt.ToMessage(),
        },
    };

    private static Reply ReplyOf(in QueryResult<byte[]?> result) => result is { IsGranted: true, Value: null }
        ? new() { Declined = GrpcService.Busy }
        : new()
        {
            Query = new()
            {
                IsGranted = result.IsGranted,
                Result = Bytes.Share(result.IsGranted ? result.Value : null),
                Error = result.IsGranted ? "" : $"{result.Point.Refusal}",
                Evidence = result.Point.ToMessage(),
            },
        };

    private static Read LevelOf(QueryRequest query) => query.Token is "" ? query.Freshness?.ToLevel() ?? default
        : SessionToken.TryParse(query.Token, out SessionToken token) ? Read.AtLeast(token)
        : throw new ArgumentException("The token is not one from an earlier reply.", nameof(query));

    private Task<Reply> Start(
        Call call, INamedMethod method, ReadOnlySpan<byte> arguments, CallBudget budget, CancellationToken token) =>
        call.Query is not { } query
            ? AwaitAsync(
                method.ProposeAsync(group, arguments, call.Command.Key?.ToKey() ?? default), method, call.IsUnary)
        : !query.HasUnless ? QueryAsync(Bind(call, method, arguments, budget), LevelOf(query), token)
        : WatchAsync(call, Bind(call, method, arguments, budget), Join(call, method, arguments, token), budget, token);

    private static async Task<Reply> AwaitAsync(
        ValueTask<CommandResult<byte[]>> proposal, INamedMethod method, bool isUnary) =>
        ReplyOf(await proposal.ConfigureAwait(false), method, isUnary);

    private async Task<Reply> QueryAsync(Func<IStateMachine, byte[]?> run, Read level, CancellationToken token) =>
        ReplyOf(await _machine.QueryAsync(run, level, token).ConfigureAwait(false));

    /// <summary>Waits until the result is not the one that the client has, or is no longer known to be current.
    /// </summary>
    private async Task<Reply> WatchAsync(
        Call call, Func<IStateMachine, byte[]?> run, LiveReader reader, CallBudget budget, CancellationToken token)
    {
        using LiveReader owned = reader;
        if (!budget.HasRoomForResult(_resultBytes[call.Method].Value))
        {
            return new() { Declined = GrpcService.Busy };
        }

        LiveRead read = await reader.NextAsync(call.Query.Unless.ToByteArray()).ConfigureAwait(false);
        token.ThrowIfCancellationRequested();
        if (read.Result is not SharedResult result)
        {
            return ReplyOf(new QueryResult<byte[]?>(read.Point, null));
        }

        Reply reply = result.Json.TryGetTarget(out byte[]? json)
            ? ReplyOf(new QueryResult<byte[]?>(read.Point, budget.TryHoldResult(json.Length) ? json : null))
            : await QueryAsync(run, Read.AtLeast(read.Point.Token), token).ConfigureAwait(false);
        reply.Query?.PauseMs = (uint)result.Pause.TotalMilliseconds;
        return reply;
    }

    private LiveReader Join(Call call, INamedMethod method, ReadOnlySpan<byte> arguments, CancellationToken token)
    {
        (Func<IStateMachine, byte[]> run, StrongBox<int> last, bool isUnary) =
            (method.BindQuery(arguments), _resultBytes[call.Method], call.IsUnary);
        return LiveCalls.Of(group).Join(
            (method, isUnary), arguments, it => new SharedResult(Measure(Fit(run(it), method, isUnary), last)), token);
    }

    private static byte[] Measure(byte[] json, StrongBox<int> last)
    {
        last.Value = json.Length;
        return json.Length <= ClientLimits.ResultBytesMax ? json : throw new InvalidOperationException(
            $"The query's result has {json.Length} bytes, and a client gets at most "
            + $"{ClientLimits.ResultBytesMax}. Return it in pages.");
    }

    /// <returns>A query whose result is null if the budget has no room for it.</returns>
    private Func<IStateMachine, byte[]?> Bind(
        Call call, INamedMethod method, ReadOnlySpan<byte> arguments, CallBudget budget)
    {
        (Func<IStateMachine, byte[]> run, StrongBox<int> last) =
            (method.BindQuery(arguments), _resultBytes[call.Method]);
        return machine =>
        {
            if (!budget.HasRoomForResult(last.Value))
            {
                return null;
            }

            byte[] json = Measure(Fit(run(machine), method, call.IsUnary), last);
            return budget.TryHoldResult(json.Length) ? json : null;
        };
    }

    private sealed class SharedResult(byte[] json) : LiveResult(SHA256.HashData(json))
    {
        /// <summary>Weak, because no budget counts it. A call that finds it collected runs the query itself.</summary>
        internal WeakReference<byte[]> Json { get; } = new(json);
    }
}
