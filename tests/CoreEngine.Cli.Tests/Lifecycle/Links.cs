using System;
using System.Linq;
using System.Net;
using CoreEngine.Cli.Cluster;
using CoreEngine.Simulation.Engines;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>The network of a site: a proxy in front of each machine, or the simulated one.</summary>
internal sealed class Links : IDisposable
{
    private readonly int _port = TestPorts.Below(1) + 1;
    private readonly IPEndPoint[] _listens;
    private readonly TcpProxy[] _proxies = [];

    internal Links()
    {
        _listens = [.. All.Select(id => Ambient.IsSimulated ? AddressOf(id) : TestPorts.NextAddress())];
        if (!Ambient.IsSimulated)
        {
            _proxies = [.. All.Select(id => new TcpProxy(ListenOf(id), AddressOf(id)))];
        }
    }

    internal static int[] All { get; } = [.. Enumerable.Range(1, Site.MachinesMax)];

    internal string AddressPattern => $"127.0.0.{{id}}:{_port}";

    public void Dispose() => Array.ForEach(_proxies, static proxy => proxy.Dispose());

    internal IPEndPoint AddressOf(int id) => IPEndPoint.Parse($"127.0.0.{id}:{_port}");

    internal IPEndPoint ListenOf(int id) => _listens[id - 1];

    /// <summary>Only in a simulation.</summary>
    internal VirtualNetwork.Machine MachineOf(int id) => VirtualEnvironment.Current.Network.MachineAt(AddressOf(id));

    /// <summary>Ends and refuses the connections to these machines.</summary>
    internal void Block(params int[] ids) => Change(ids, static it => it.Block(), static it => it.Block());

    internal void Unblock() => Change(All, static it => it.Unblock(), static it => it.Unblock());

    internal void Delay(TimeSpan delay) => Change(All, it => it.Delay = delay, it => it.Delay = delay);

    private void Change(int[] ids, Action<TcpProxy> real, Action<VirtualNetwork.Machine> simulated) =>
        Array.ForEach(ids, Ambient.IsSimulated ? id => simulated(MachineOf(id)) : id => real(_proxies[id - 1]));
}
