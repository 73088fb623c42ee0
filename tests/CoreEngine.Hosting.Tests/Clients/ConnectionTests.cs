using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Clients.Calling;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using Xunit;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Goal: a replica can tell a call's age. Method: one connection, on a stream that the test holds up.
/// </summary>
public sealed class ConnectionTests
{
    [SimulatedFact]
    public async Task A_call_that_has_waited_to_be_sent_carries_the_time_at_which_it_was_queued()
    {
        var stream = new HeldStream();
        var connection = new Connection(new IPEndPoint(IPAddress.Loopback, 1), stream, "shop", new(), Ambient.Time);
        await connection.Opened;
        connection.Start(new(new() { Service = "first" }, 1, mayRepeat: true));
        await Ambient.Delay(100);
        long queuedMs = Ambient.TickCount;
        connection.Start(new(new() { Service = "repeat" }, 1, mayRepeat: true));

        await Ambient.Delay(30_000);
        stream.Release.SetResult();
        await Ambient.Delay(100);
        connection.Close("the test has ended");

        Calls late = stream.Sent.Single(static batch => batch.Calls_.Any(static it => it.Service == "repeat"));
        Assert.InRange(late.ClockMs, queuedMs - 1, queuedMs + 1);
    }

    /// <summary>Its replica has the same clock, and always shows signs of life.</summary>
    private sealed class HeldStream : IClientStream
    {
        private bool _hasGreeted;

        public long Progress => Ambient.TickCount;

        internal TaskCompletionSource Release { get; } = new();

        internal List<Calls> Sent { get; } = [];

        public Task SendAsync(Calls message)
        {
            Sent.Add(message);
            return Release.Task;
        }

        public Task<Replies?> ReceiveAsync()
        {
            (bool isFirst, _hasGreeted) = (!_hasGreeted, true);
            return isFirst
                ? Task.FromResult<Replies?>(new() { ClockMs = Ambient.TickCount, State = new() { Cluster = "shop" } })
                : new TaskCompletionSource<Replies?>().Task;
        }

        public void Abort() => Release.TrySetResult();
    }
}
