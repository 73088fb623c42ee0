using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Clients.Serving;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using Xunit;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>
/// Goal: a replica stops in order while clients come and go. Method: real threads, because the simulator never
/// interrupts a call.
/// </summary>
public sealed class DrainTests
{
    [Fact]
    public async Task A_drain_survives_clients_that_connect_and_leave_meanwhile()
    {
        await using var site = new ClientSite(1, static it => it.AddGroup<Notes>("notes"));
        await site.Hosts.StartAllAsync();
        CallServer server = site.ServerOf(1);
        for (int round = 0; round < 20; round++)
        {
            Task clients = Task.Run(ConnectAndLeaveAsync);
            List<Task> drains = [];
            while (!clients.IsCompleted && drains.Count < 1000)
            {
                if (server.Clients > 0)
                {
                    drains.Add(server.DrainAsync());
                }
            }

            await Task.WhenAll([clients, .. drains]);
            Assert.Equal(0, server.Clients);
        }

        async Task ConnectAndLeaveAsync()
        {
            SilentStream[] streams = [.. Enumerable.Range(0, 200).Select(static _ => new SilentStream())];
            Task[] sessions = [.. streams.Select(it => server.ServeAsync(it, new(server.Budget)))];
            Array.ForEach(streams, static it => it.Abort());
            await Task.WhenAll(sessions);
        }
    }

    private sealed class SilentStream : IMessageStream<Replies, Calls>
    {
        private readonly TaskCompletionSource<Calls?> _end = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task SendAsync(Replies message) => Task.CompletedTask;

        public Task<Calls?> ReceiveAsync() => _end.Task;

        public void Abort() => _end.TrySetResult(null);
    }
}
