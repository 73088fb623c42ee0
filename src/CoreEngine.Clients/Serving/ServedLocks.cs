using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Recipes.Locks;
using Operation = CoreEngine.Clients.Wire.LockCall.Types.Operation;

namespace CoreEngine.Clients.Serving;

/// <summary>Passes a client's commands to the lock table. The session belongs to the client, so it outlives a move.
/// </summary>
internal sealed class ServedLocks(GroupLockTransport table) : IServedService
{
    public Group Group => table.Group;

    public async Task<Reply?> ServeAsync(Call call, CallBudget budget, CancellationToken token)
    {
        LockResult? result = call.Lock is { } request ? await RunAsync(request, token).ConfigureAwait(false) : null;

        // Another replica can serve it, and every command of the table is safe to repeat.
        return result is null ? null
            : table.HasEnded ? new() { Declined = "its lock table has stopped" }
            : new() { Lock = result };
    }

    private static LockResult ResultOf(LockReply reply) =>
        new() { Status = (uint)reply.Status, Value = reply.Value, Detail = reply.Detail ?? "" };

    private async ValueTask<LockResult?> RunAsync(LockCall request, CancellationToken token)
    {
        var session = new SessionKey(request.Session, request.Nonce);
        switch (request.Operation)
        {
            case Operation.Send:
                // Only replicas decide that a session has expired.
                return ResultOf(LockCommand.TryRead(request.Command.Span, out LockCommand command)
                    && command.Operation != LockOperation.Expire
                    ? await table.SendAsync(command, default).ConfigureAwait(false)
                    : new(LockStatus.Malformed));
            case Operation.Watch when request.Requests is [var queued]:
                return ResultOf(await table.WatchAsync(session, queued, token).ConfigureAwait(false));
            case Operation.Check when request.Requests.Count <= LockLimits.RequestsMax:
                return new() { Released = { request.Requests.Where(id => table.WasReleased(session, id)) } };
            case Operation.List:
                return await ListAsync().ConfigureAwait(false);
            default:
                return null;
        }
    }

    private async Task<LockResult> ListAsync()
    {
        (LockRequest[]? all, LockReply failure) = await table.ListAsync(default).ConfigureAwait(false);
        LockResult result = ResultOf(all is null ? failure : new(LockStatus.Ok));
        result.Entries.AddRange((all ?? []).Select(static it => new LockEntry
        {
            Name = it.Name,
            Token = it.FencingToken,
            LeaseMs = (long)it.LeaseDuration.TotalMilliseconds,
            Session = it.Session.Id,
            Nonce = it.Session.Nonce,
            Request = it.Id,
        }));
        return result;
    }
}
