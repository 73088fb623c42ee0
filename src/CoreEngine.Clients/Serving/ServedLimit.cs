using System.Threading;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.RateLimits;

namespace CoreEngine.Clients.Serving;

/// <summary>Grants a client's permits as this replica's own, from its local share too.</summary>
internal sealed class ServedLimit(Group group, PartitionedRateLimiter<string> limiter) : IServedService
{
    public Group Group => group;

    public async Task<Reply?> ServeAsync(Call call, CallBudget budget, CancellationToken token)
    {
        if (call.Permit is not { } request)
        {
            return null;
        }

        var permit = (Permit)await limiter.AcquireAsync(Bytes.ToText(request.Key), request.Permits, default)
            .ConfigureAwait(false);
        var reply = new PermitReply { Status = permit.Status, Reason = permit.Reason ?? "", WaitMs = permit.WaitMs };
        return new() { Permit = reply };
    }
}
