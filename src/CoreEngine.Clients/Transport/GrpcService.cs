using System;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting;
using Grpc.Core;

namespace CoreEngine.Clients.Transport;

/// <summary>Hands gRPC's calls to the replica. The unary ones are for other languages, so they spell out more.
/// </summary>
internal sealed class GrpcService(ICallServer server) : Replica.ReplicaBase
{
    internal const string Busy = "the replica holds too many calls or replies of its clients";

    public override Task Connect(
        IAsyncStreamReader<Calls> requestStream,
        IServerStreamWriter<Replies> responseStream,
        ServerCallContext context) => server.ServeAsync(new ServerStream(requestStream, responseStream, context));

    public override async Task<CommandReply> Command(CommandRequest request, ServerCallContext context)
    {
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

    private async Task<Reply> ServeAsync(Call call, string group, ServerCallContext context)
    {
        call.Service = Call.NameOf(new(ServiceKind.Group, group));
        call.Trace = context.RequestHeaders.GetValue("traceparent") ?? "";
        Reply reply = await server.ServeAsync(call, context.CancellationToken).ConfigureAwait(false);
        StatusCode code = reply switch
        {
            { HasDeclined: true } => reply.Declined == Busy ? StatusCode.ResourceExhausted : StatusCode.Unavailable,
            { Failure: null } => StatusCode.OK,
            _ => reply.Failure.ToException() is ArgumentException ? StatusCode.InvalidArgument : StatusCode.Unknown,
        };
        return code == StatusCode.OK ? reply
            : throw new RpcException(new(code, reply.Failure?.Message ?? reply.Declined));
    }

    private sealed class ServerStream(
        IAsyncStreamReader<Calls> input, IServerStreamWriter<Replies> output, ServerCallContext context)
        : IMessageStream<Replies, Calls>
    {
        public Task SendAsync(Replies message) => output.WriteAsync(message);

        public async Task<Calls?> ReceiveAsync() =>
            await input.MoveNext(default).ConfigureAwait(false) ? input.Current : null;

        public void Abort() => context.GetHttpContext().Abort();
    }
}
