using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace CoreEngine.Clients.Transport;

/// <summary>Counts a unary call while gRPC reads its request and sends its reply, and bounds the time of both.
/// </summary>
internal static class UnaryTransfer
{
    /// <summary>Kestrel's flush does not wait for fewer bytes.</summary>
    private const int UnflushedBytesMax = 2048;

    internal static async Task RunAsync(HttpContext context, RequestDelegate grpc, ICallServer server)
    {
        using var budget = new CallBudget(context.Features.GetRequiredFeature<ConnectionBudget>());

        // Its disposal waits for the callback, which must not abort the context's next request.
        ITimer deadline = Ambient.Time.CreateTimer(
            _ => context.Abort(), null, ClientLimits.SilenceMax, Timeout.InfiniteTimeSpan);
        await using (deadline.ConfigureAwait(false))
        {
            if (!await TryAdmitAsync(context, budget).ConfigureAwait(false))
            {
                context.Response.ContentType = "application/grpc";
                context.Response.Headers.GrpcStatus = $"{(int)StatusCode.ResourceExhausted}";
                context.Response.Headers.GrpcMessage = server.Decline(new(), GrpcService.Busy).Declined;
                return;
            }

            Start(deadline, budget.Connection);
            context.Features.Set(new Admitted(budget, deadline));
            await grpc(context).ConfigureAwait(false);

            // gRPC leaves the reply in a buffer, where it stays until the caller reads it.
            if (context.Response.HasStarted && budget.ReplyBytes > UnflushedBytesMax)
            {
                Start(deadline, budget.Connection);
                _ = await context.Response.BodyWriter.FlushAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>The request has arrived, and the call may now take any time.</summary>
    internal static CallBudget Received(HttpContext context)
    {
        Admitted call = context.Features.GetRequiredFeature<Admitted>();
        _ = call.Deadline.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        return call.Budget;
    }

    private static async ValueTask<bool> TryAdmitAsync(HttpContext context, CallBudget budget) =>
        budget.TryHoldRequest(ClientLimits.UnaryOverheadBytes) && budget.TryHoldRequest(
            ClientLimits.UnaryOverheadBytes + await GrpcFraming.PeekLengthAsync(context).ConfigureAwait(false));

    /// <summary>The transfers of a connection share its link, so each gets the time for all of them.</summary>
    private static void Start(ITimer deadline, ConnectionBudget connection) => deadline.Change(
        ClientLimits.SilenceMax * (1 + (connection.SharedBytes / ClientLimits.ResultBytesMax)),
        Timeout.InfiniteTimeSpan);

    private sealed record Admitted(CallBudget Budget, ITimer Deadline);
}
