using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Simulation.Engines;
using Google.Protobuf;
using Microsoft.Extensions.DependencyInjection;
using Machine = CoreEngine.Simulation.Engines.VirtualNetwork.Machine;

namespace CoreEngine.Hosting.Tests.Clients;

/// <summary>Takes the place of gRPC in a simulation. The machines are those of the engines' network, so its partitions,
/// kills and power cuts apply.</summary>
internal sealed class SimulatedClientNetwork
{
    private const int WindowBytes = 1024 * 1024;

    private readonly Dictionary<EndPoint, (ICallServer Server, Machine Machine)> _ports = [];

    /// <summary>The one machine of all clients.</summary>
    internal Machine ClientMachine { get; } = MachineAt(new(IPAddress.Parse("127.0.1.1"), 1));

    /// <summary>Loses the replies that match, and breaks their connection.</summary>
    internal Predicate<Reply> LosesReply { get; set; } = static _ => false;

    internal CoreEngineBuilder AllowClients(CoreEngineBuilder engine)
    {
        engine.Services.AddSingleton<IClientNetwork>(all => new Endpoint(this, all));
        return engine.AllowClients();
    }

    internal IClientStream Connect(EndPoint address)
    {
        bool isOpen = _ports.TryGetValue(address, out (ICallServer Server, Machine Machine) port);
        var up = new Lane(ClientMachine, port.Machine ?? ClientMachine);
        var down = new Lane(port.Machine ?? ClientMachine, ClientMachine);
        _ = isOpen ? AcceptAsync() : down.SendAsync(null);
        return new ClientEnd(up, down);

        async Task AcceptAsync()
        {
            bool Loses(Replies batch) => batch.Replies_.Any(it => LosesReply(it));
            if (await up.TravelAsync() && _ports.GetValueOrDefault(address).Server == port.Server)
            {
                var stream = new End<Replies, Calls>(down, up, Calls.Parser, Loses);
                await port.Server.ServeAsync(stream, new(port.Server.Budget));
            }

            await down.SendAsync(null);
        }
    }

    private static Machine MachineAt(IPEndPoint address) => VirtualEnvironment.Current.Network.MachineAt(address);

    private sealed class Endpoint(SimulatedClientNetwork network, IServiceProvider host)
        : IClientNetwork, IAsyncDisposable
    {
        private IPEndPoint? _address;

        public IClientStream Connect(EndPoint address, ClusterId cluster, Credentials? credentials, bool isTrusted) =>
            network.Connect(address);

        public Task<IAsyncDisposable> ListenAsync(PortOptions options, ICallServer server)
        {
            network._ports.Add(
                _address = options.Address, (server, MachineAt(host.GetRequiredService<EngineOptions>().Listen)));
            return Task.FromResult<IAsyncDisposable>(this);
        }

        public ValueTask DisposeAsync()
        {
            _ = _address is not null && network._ports.Remove(_address);
            _address = null;
            return default;
        }
    }

    /// <summary>One direction. A null message is a reset.</summary>
    private sealed class Lane(Machine source, Machine target)
    {
        private readonly Queue<byte[]?> _arrived = new();
        private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private Task _last = Task.CompletedTask;
        private long _unread;
        private bool _isBroken;
        private bool _isDead;

        internal long Arrivals { get; private set; }

        internal async Task SendAsync(byte[]? message)
        {
            _unread += message?.Length ?? 0;
            _last = DeliverAsync(_last, message, source.IsOff);
            while (message is not null && !_isBroken && _unread > WindowBytes)
            {
                await _changed.Task;
            }

            _ = message is null || !_isBroken ? 0 : throw new IOException("the stream was aborted");
        }

        internal async Task<byte[]> ReceiveAsync()
        {
            while (!_isBroken && _arrived.Count == 0)
            {
                await _changed.Task;
            }

            byte[] message = (_isBroken ? null : _arrived.Dequeue()) ?? throw new IOException("connection reset");
            _unread -= message.Length;
            Signal();
            return message;
        }

        internal void EndWaits()
        {
            _unread = long.MinValue / 2;
            Signal();
        }

        internal void Break()
        {
            _isBroken = true;
            Signal();
        }

        /// <returns>False if a machine has ended meanwhile.</returns>
        internal async Task<bool> TravelAsync()
        {
            await Ambient.Delay(TimeSpan.FromMilliseconds(1) + source.Delay + target.Delay);
            while (!source.Reaches(target) && !source.IsOff && !target.IsOff && !_isBroken)
            {
                await Ambient.Delay(20);
            }

            return source.Reaches(target);
        }

        /// <summary>A machine that ends resets some connections, as a kill does, and leaves the others silent.
        /// </summary>
        private async Task DeliverAsync(Task earlier, byte[]? message, bool wasOff)
        {
            Task<bool> travel = TravelAsync();
            await earlier;
            bool hasArrived = await travel && !wasOff;
            if (!_isDead && (hasArrived || (wasOff && Ambient.Random.Next(2) == 0)))
            {
                _arrived.Enqueue(hasArrived ? message : null);
                Arrivals++;
                Signal();
            }

            _isDead |= !hasArrived;
        }

        private void Signal()
        {
            _changed.SetResult();
            _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    private class End<TSent, TReceived>(
        Lane output, Lane input, MessageParser<TReceived> parser, Predicate<TSent> loses)
        : IMessageStream<TSent, TReceived>
        where TSent : IMessage
        where TReceived : IMessage<TReceived>
    {
        public long Progress => input.Arrivals;

        public Task SendAsync(TSent message) => loses(message)
            ? throw new IOException("the reply was lost")
            : output.SendAsync(message.ToByteArray());

        public async Task<TReceived?> ReceiveAsync() => parser.ParseFrom(await input.ReceiveAsync());

        public void Abort()
        {
            _ = output.SendAsync(null);
            output.EndWaits();
            input.Break();
        }
    }

    private sealed class ClientEnd(Lane up, Lane down)
        : End<Calls, Replies>(up, down, Replies.Parser, static _ => false), IClientStream;
}
