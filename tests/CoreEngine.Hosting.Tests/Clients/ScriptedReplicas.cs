using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading.Channels;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Clients.Calling;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using Microsoft.Extensions.Logging.Abstractions;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>A client's calling side, and replicas that show signs of life and reply as a test says.</summary>
internal sealed class ScriptedReplicas : IDisposable
{
    internal static readonly string[] Services = ["Group:a", "Group:b"];

    private readonly CallTelemetry _telemetry = new("none", static () => 1);
    private readonly JumpingClock _clock = new();
    private readonly List<Stream> _streams = [];

    internal ScriptedReplicas(int count = 3)
    {
        var slow = new SlowCalls();
        EndPoint[] addresses =
            [.. Enumerable.Range(1, count).Select(static id => new IPEndPoint(IPAddress.Loopback, id))];
        Link = new(addresses, Services, Connect, NullLogger.Instance);
        Caller = new(Link, _telemetry);

        Connection Connect(EndPoint address)
        {
            _streams.Add(new(this, (uint)((IPEndPoint)address).Port));
            return new(address, _streams[^1], "shop", slow, _clock);
        }
    }

    internal ReplicaLink Link { get; }

    internal Caller Caller { get; }

    internal uint Current => Link.Current!.State!.Replica;

    internal int Connections => _streams.Count;

    /// <summary>The calls that have reached a replica.</summary>
    internal List<(uint Replica, Call Call)> Calls { get; } = [];

    internal Func<uint, Call, Task<Reply>> Serve { get; set; } = static (_, _) => AnswerAsync(0);

    /// <summary>A replica's problem with a service.</summary>
    internal Func<uint, string, string> Problem { get; set; } = static (_, _) => "";

    /// <summary>How long the next connections look up their names.</summary>
    internal int LookupMs { get; set; }

    internal int GreetingMs { get; set; }

    public void Dispose()
    {
        Link.Dispose();
        _telemetry.Dispose();
    }

    internal static async Task<Reply> AnswerAsync(int afterMs)
    {
        await Ambient.Delay(afterMs);
        return new() { Query = new() { IsGranted = true } };
    }

    internal Task StartAsync()
    {
        Link.Start();
        return Link.WhenConnected();
    }

    internal Task<Answer> CallAsync(string method, bool mayRepeat = true) => Caller.CallAsync(
        new() { Service = Services[0], Query = new() { Method = method } },
        new(TimeSpan.FromSeconds(10), mayRepeat),
        default);

    /// <summary>Time has passed without a timer's tick, and the replicas have dropped their streams.</summary>
    internal void Pause(TimeSpan time)
    {
        _clock.Offset += time;
        _streams.ForEach(static it => it.IsDropped = true);
    }

    private sealed class JumpingClock : TimeProvider
    {
        internal TimeSpan Offset { get; set; }

        public override DateTimeOffset GetUtcNow() => Ambient.UtcNow + Offset;
    }

    private sealed class Stream : IClientStream
    {
        private readonly Channel<Replies> _replies = Channel.CreateUnbounded<Replies>(
            new() { AllowSynchronousContinuations = true });

        private readonly ScriptedReplicas _site;
        private readonly uint _replica;

        internal Stream(ScriptedReplicas site, uint replica)
        {
            (_site, _replica) = (site, replica);
            _ = GreetAsync();
        }

        public long Progress { get; private set; }

        public bool IsResolving { get; private set; } = true;

        internal bool IsDropped { get; set; }

        public Task SendAsync(Calls message)
        {
            if (IsDropped)
            {
                Abort();
                return Task.CompletedTask;
            }

            Send([]);
            message.Calls_.Where(static it => !it.HasCancel).ToList().ForEach(call => _ = ServeAsync(call));
            return Task.CompletedTask;
        }

        public async Task<Replies?> ReceiveAsync() => await _replies.Reader.ReadAsync();

        public void Abort() => _replies.Writer.TryComplete(new IOException("connection reset"));

        private async Task GreetAsync()
        {
            await Ambient.Delay(_site.LookupMs);
            IsResolving = false;
            await Ambient.Delay(_site.GreetingMs + 1);
            Send([]);
        }

        private async Task ServeAsync(Call call)
        {
            _site.Calls.Add((_replica, call));
            Reply reply = await _site.Serve(_replica, call);
            reply.Id = call.Id;
            Send([reply]);
        }

        private void Send(Reply[] replies)
        {
            var state = new ReplicaState { Cluster = "shop", Replica = _replica };
            state.Services.AddRange(
                Services.Select(name => new ServiceState { Name = name, Problem = _site.Problem(_replica, name) }));
            Progress++;
            _ = _replies.Writer.TryWrite(new() { Replies_ = { replies }, ClockMs = Ambient.TickCount, State = state });
        }
    }
}
