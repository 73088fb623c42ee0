using System;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.Hosting.Caching;

/// <summary>Waits until a group's reachable members have applied what is committed. Thread-safe.</summary>
internal sealed class ApplyBarrier
{
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(1);

    private readonly Engine _engine;
    private readonly Group _group;
    private readonly string _call;

    internal ApplyBarrier(Engine engine, Group group)
    {
        (_engine, _group, _call) = (engine, group, $"coreengine.catch-up.{group.Number}");
        _ = engine.Calls.Register(_call, async (_, _, token) =>
        {
            _ = await group.ReadAsync(Read.Linearizable.Within(WaitMax), token).ConfigureAwait(false);
            return default;
        });
    }

    /// <summary>Gives up on a member that does not answer in time.</summary>
    internal Task WaitAsync() => (Task)Task.WhenAll(
        _group.Members.Members.Select(it => _engine.Calls.CallAsync(it.Replica, _call, default, WaitMax)));
}
