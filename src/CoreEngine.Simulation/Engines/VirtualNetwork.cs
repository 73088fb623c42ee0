using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Engines;

/// <summary>Connects the real transports of simulated engines, in place of TCP. A machine is its listen address.
/// </summary>
internal sealed class VirtualNetwork(Scheduler scheduler, Prng random, Trace trace) : INetwork
{
    private const long LatencyNsMin = 50_000;
    private const long LatencyNsMax = 250_000;

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(1);

    private readonly List<Listener> _listeners = [];
    private readonly List<VirtualConnection> _connections = [];
    private readonly Dictionary<IPEndPoint, Machine> _machines = [];
    private int _lastPort = 10_000;

    internal Scheduler Scheduler => scheduler;

    internal Trace Trace => trace;

    /// <summary>The rate of each connection.</summary>
    internal long BytesPerSecond { get; set; } = 125_000_000;

    /// <summary>A number such that nothing in this network has used the <paramref name="count"/> ports above it.
    /// </summary>
    internal int ReservePorts(int count) => (_lastPort += count) - count;

    internal Machine MachineAt(IPEndPoint address) =>
        _machines.GetValueOrDefault(address) ?? (_machines[address] = new Machine(this));

    public IDisposable Listen(InboundConnections inbound)
    {
        TransportOptions options = inbound.State.Options;
        if (options.Credentials is not null)
        {
            throw new NotSupportedException("A simulated network has no TLS. Remove TransportSecurity in this test.");
        }

        if (_listeners.Exists(it => it.Options.Listen.Equals(options.Listen) && it.Options.Shard == options.Shard))
        {
            throw new InvalidOperationException(
                $"cannot listen on {options.Listen}: the port is in use",
                new SocketException((int)SocketError.AddressAlreadyInUse));
        }

        var listener = new Listener(this, inbound);
        _listeners.Add(listener);
        return listener;
    }

    public void Dial(Dialer dialer) => scheduler.Soon(() => _ = DialAsync(dialer));

    public bool IsListening(EndPoint address) =>
        ListenersAt(address).Any(it => MachineOf(it.Inbound.State) is { IsBlocked: false, IsOff: false });

    internal Machine MachineOf(TransportState state) => MachineAt(state.Options.Listen);

    internal long NextLatencyNs(Machine one, Machine other) => random.Between(LatencyNsMin, LatencyNsMax)
        + (long.Max(one.Delay.Ticks, other.Delay.Ticks) * TimeSpan.NanosecondsPerTick);

    internal void Forget(VirtualConnection connection) => _connections.Remove(connection);

    private IEnumerable<Listener> ListenersAt(EndPoint address)
    {
        EndPoint wanted = address is DnsEndPoint { Host: "localhost" } name
            ? new IPEndPoint(IPAddress.Loopback, name.Port)
            : address;
        return _listeners.Where(it => it.Options.Listen.Equals(wanted));
    }

    private async Task DialAsync(Dialer dialer)
    {
        while (dialer.MayDial)
        {
            long start = Ambient.Time.GetTimestamp();
            bool wasConnected = await ConnectAsync(dialer).ConfigureAwait(false);
            await Ambient.Delay(dialer.PauseAfter(start, wasConnected)).ConfigureAwait(false);
        }
    }

    /// <returns>True after a connection has been made and has ended.</returns>
    private async Task<bool> ConnectAsync(Dialer dialer)
    {
        Machine source = MachineOf(dialer.State);
        await TravelAsync(source, source).ConfigureAwait(false);
        Listener[] shards = [.. ListenersAt(dialer.Link.Peer.Address)];
        Listener? listener =
            Array.Find(shards, it => it.Options.Shard == dialer.State.Options.Shard) ?? shards.FirstOrDefault();
        Machine? target = listener is null ? null : MachineOf(listener.Inbound.State);
        if (target is null or { IsBlocked: true } || !source.Reaches(target) || !target.Reaches(source))
        {
            bool isSilent = target is { IsBlocked: false };
            await Ambient.Delay(isSilent ? ConnectTimeout : TimeSpan.Zero).ConfigureAwait(false);
            dialer.Failed(new SocketException((int)(isSilent ? SocketError.TimedOut : SocketError.ConnectionRefused)));
            return false;
        }

        return dialer.MayDial && await HandshakeAsync(dialer, listener!.Inbound).ConfigureAwait(false);
    }

    private async Task<bool> HandshakeAsync(Dialer dialer, InboundConnections inbound)
    {
        Hello hello = dialer.CreateHello();
        HelloRefusal refusal = inbound.Admit(hello, out PeerLink? link);
        Hello reply = InboundConnections.ReplyTo(hello, refusal, inbound.State.Options);
        if (refusal != HelloRefusal.None)
        {
            Acceptor.Refuse(inbound.State, refusal, $"{dialer.State.Options.Listen}", "");
            return dialer.Accepts(reply, hello);
        }

        link!.Accepted.Leave();
        var accepted = new VirtualConnection(this, inbound.State, link, hello);
        var dialed = new VirtualConnection(this, dialer.State, dialer.Link, reply) { IsDialed = true };
        (accepted.Remote, dialed.Remote) = (dialed, accepted);
        _connections.AddRange(accepted, dialed);
        if (!link.TryInstall(accepted, isDialed: false))
        {
            accepted.Close("its session has ended");
        }

        await TravelAsync(accepted.Machine, dialed.Machine).ConfigureAwait(false);
        bool isInstalled = !dialer.State.Stopping && dialer.Accepts(reply, hello) && dialer.TryInstall(dialed);
        if (!isInstalled)
        {
            dialed.Close("the handshake failed");
        }

        await dialed.Ended.ConfigureAwait(false);
        return isInstalled;
    }

    private Task TravelAsync(Machine source, Machine target)
    {
        var arrived = new TaskCompletionSource();
        _ = scheduler.After(NextLatencyNs(source, target), arrived.SetResult);
        return arrived.Task;
    }

    private void Close(Predicate<VirtualConnection> match, string reason) =>
        _connections.FindAll(match).ForEach(it => it.Close(reason));

    /// <summary>The faults of one machine's links.</summary>
    internal sealed class Machine(VirtualNetwork network)
    {
        /// <summary>Machines reach each other only within a partition. Packets wait, as TCP repeats them.</summary>
        internal int Partition { get; set; }

        /// <summary>The machines to which its packets wait, although theirs arrive.</summary>
        internal HashSet<Machine> Cuts { get; } = [];

        /// <summary>Nothing enters or leaves, as after a power cut.</summary>
        internal bool IsOff { get; set; }

        /// <summary>Added to each packet that enters or leaves.</summary>
        internal TimeSpan Delay { get; set; }

        /// <summary>Refuses the connections that others dial.</summary>
        internal bool IsBlocked { get; private set; }

        internal bool Reaches(Machine other) =>
            !IsOff && !other.IsOff && Partition == other.Partition && !Cuts.Contains(other);

        /// <summary>Resets the connections that others have dialed, and refuses new ones.</summary>
        internal void Block()
        {
            IsBlocked = true;
            network.Close(it => (it.IsDialed ? it.Remote : it).Machine == this, "connection reset");
        }

        internal void Unblock() => IsBlocked = false;

        /// <summary>Resets all connections, as the operating system does for a killed process.</summary>
        internal void Reset() =>
            network.Close(it => it.Machine == this || it.Remote.Machine == this, "connection reset");

        /// <summary>Its peers notice the end of their connections only once the machine is back.</summary>
        internal void DropUnsent() =>
            network._connections.FindAll(it => it.Remote.Machine == this).ForEach(static it => it.Remote.DropUnsent());
    }

    private sealed class Listener(VirtualNetwork network, InboundConnections inbound) : IDisposable
    {
        internal InboundConnections Inbound => inbound;

        internal TransportOptions Options => inbound.State.Options;

        public void Dispose()
        {
            _ = network._listeners.Remove(this);
            network.Close(it => it.State == inbound.State, "the transport is stopping");
        }
    }
}
