using System;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace CoreEngine.Clients.Transport;

/// <summary>Hands gRPC's calls to the replica. The unary ones are for other languages, so they spell out more.
/// </summary>
internal sealed class GrpcService(ICallServer server) : Replica.ReplicaBase, IServiceMethodProvider<GrpcService>
{
    internal const string Busy = "the replica holds too many calls or replies of its clients";

    private const uint RetentionSecondsMax = (uint)(Limits.SessionTimeoutMsMax / 1000);

    /// <summary>How late an abandoned attempt can still enter the log, where it must find its key. A silent connection
    /// is closed after twice <see cref="ClientLimits.SilenceMax"/>, and the rest covers the proposal.</summary>
    private static readonly uint LateSeconds = (uint)(4 * ClientLimits.SilenceMax.TotalSeconds);

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<GrpcService> context) =>
        context.AddDuplexStreamingMethod(
            Replica.Connect, [], (_, input, output, call) => ServeAsync(input, output, call.GetHttpContext()));

    public override async Task<CommandReply> Command(CommandRequest request, ServerCallContext context)
    {
        if (request.Key is { RetentionSeconds: > 0 and <= RetentionSecondsMax } key)
        {
            key.RetentionSeconds = uint.Min(key.RetentionSeconds + LateSeconds, RetentionSecondsMax);
        }

        CommandReply reply = (await ServeAsync(new() { Command = request }, request.Group, context)
            .ConfigureAwait(false)).Command;
        Receipt receipt = reply.Evidence.ToReceipt();
        (reply.Token, reply.Guarantee) = (receipt.Token.IsValid ? $"{receipt.Token}" : "", $"{receipt.Guarantee}");
        return reply;
    }

    public override async Task<QueryReply> Query(QueryRequest request, ServerCallContext context)
    {
        QueryReply reply = (await ServeAsync(new() { Query = request }, request.Group, context)
            .ConfigureAwait(false)).Query;
        ReadResult read = reply.Evidence.ToResult();
        (reply.Token, reply.Guarantee) = (read.Token.IsValid ? $"{read.Token}" : "", $"{read.Guarantee}");
        return reply;
    }

    private static TimeSpan TimeLeft(Call call, DateTime deadline)
    {
        DateTimeOffset now = Ambient.UtcNow;
        TimeSpan left = deadline - now.UtcDateTime;
        if (call.Command is not { NotAfterUnixMs: not 0 and long notAfterMs })
        {
            return left;
        }

        long nowMs = now.ToUnixTimeMilliseconds();
        return notAfterMs > nowMs ? TimeSpan.FromMilliseconds(double.Min(notAfterMs - nowMs, left.TotalMilliseconds))
            : throw new RpcException(new(
                StatusCode.DeadlineExceeded,
                $"'not_after_unix_ms' is {notAfterMs}, and the replica's clock shows {nowMs}. The call had no effect. "
                + "If it was not late, check the unit and both clocks."));
    }

    private Task ServeAsync(IAsyncStreamReader<Calls> input, IServerStreamWriter<Replies> output, HttpContext context)
    {
        ConnectionBudget budget = context.Features.GetRequiredFeature<ConnectionBudget>();
        return server.ServeAsync(new ServerStream(input, output, context, budget), budget);
    }

    private async Task<Reply> ServeAsync(Call call, string group, ServerCallContext context)
    {
        CallBudget budget = UnaryTransfer.Received(context.GetHttpContext());
        if (call.FindMistake() is { } mistake)
        {
            throw new RpcException(new(StatusCode.InvalidArgument, mistake));
        }

        (call.ReceivedNs, call.Timeout) = (MonotonicClock.Now(), TimeLeft(call, context.Deadline));
        (call.Service, call.IsUnary) = (Call.NameOf(new(ServiceKind.Group, group)), true);
        call.Trace = context.RequestHeaders.GetValue("traceparent") ?? "";
        Reply reply = await server.ServeAsync(call, budget, context.CancellationToken).ConfigureAwait(false);
        StatusCode code = reply switch
        {
            { HasDeclined: true } => reply.Declined == Busy ? StatusCode.ResourceExhausted : StatusCode.Unavailable,
            { Failure: null } => StatusCode.OK,
            _ => reply.Failure.ToException() is ArgumentException ? StatusCode.InvalidArgument : StatusCode.Unknown,
        };
        return code == StatusCode.OK ? reply : throw new RpcException(
            new(code, reply.Failure?.Message ?? reply.Declined),
            reply.Failure?.ExceptionTypes is [string type, ..]
                ? new() { { "exception-type", Uri.EscapeDataString(type) } }
                : []);
    }

    private sealed class ServerStream(
        IAsyncStreamReader<Calls> input,
        IServerStreamWriter<Replies> output,
        HttpContext context,
        ConnectionBudget budget) : IMessageStream<Replies, Calls>
    {
        public Task SendAsync(Replies message) => output.WriteAsync(message);

        /// <summary>A batch counts while it arrives. It cannot be declined before that, so a large one stays in the
        /// client's socket while the replica has no memory at all.</summary>
        public async Task<Calls?> ReceiveAsync()
        {
            int bytes = await GrpcFraming.PeekLengthAsync(context).ConfigureAwait(false);
            while (bytes > ClientLimits.MiB && budget.Replica.Free(BudgetPool.Shared) <= 0)
            {
                await Ambient.Delay(10, context.RequestAborted).ConfigureAwait(false);
            }

            using var batch = new CallBudget(budget);
            batch.HoldRequest(bytes);
            return await input.MoveNext(default).ConfigureAwait(false) ? input.Current : null;
        }

        public void Abort() => context.Abort();
    }
}
