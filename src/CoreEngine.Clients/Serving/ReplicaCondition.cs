using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;
using CoreEngine.Members.Standings;

namespace CoreEngine.Clients.Serving;

/// <summary>What a replica tells its clients of itself, so that they can choose a better one. Thread-safe.</summary>
/// <remarks>Only their messages renew it, so a replica without clients does nothing.</remarks>
internal sealed class ReplicaCondition(Engine engine, IReadOnlyDictionary<string, IServedService> services)
{
    private const int RenewMs = 1000;
    private const string Stopping = "it is stopping";

    private static readonly Read Probe = Read.Probe.Within(TimeSpan.FromSeconds(1));

    private readonly Lock _gate = new();
    private readonly Dictionary<string, ServiceState> _templates =
        services.ToDictionary(static it => it.Key, static it => Describe(it.Key, it.Value));

    private volatile ReplicaState _state = new() { Declines = "it is starting" };
    private Task _renewal = Task.CompletedTask;
    private long _renewAtMs = long.MinValue;
    private bool _isStopping;

    /// <summary>Immutable, and a new object only after a change.</summary>
    internal ReplicaState State => _state;

    /// <summary>Completes once the state is at most about a second old.</summary>
    internal Task RenewAsync()
    {
        lock (_gate)
        {
            if (_renewal.IsCompleted && Ambient.TickCount >= _renewAtMs && !_isStopping)
            {
                _renewal = ProbeAsync();
            }

            return _renewal;
        }
    }

    internal void Stop()
    {
        lock (_gate)
        {
            _isStopping = true;
            _state = NewState(Stopping);
        }
    }

    private static ServiceState Describe(string name, IServedService service)
    {
        var state = new ServiceState { Name = name, Group = service.Group.Number };
        state.Shapes.Add(service.Methods.ToDictionary(static it => it.Key, static it => Bytes.Share(it.Value.Shape)));
        return state;
    }

    private ReplicaState NewState(string declines) =>
        new() { Cluster = $"{engine.Cluster}", Replica = engine.Replica, Declines = declines };

    private async Task ProbeAsync()
    {
        Standing standing = engine.Host.Standing.Current;
        ReplicaState state = NewState(
            engine.Fault?.Reason ?? (standing.MayServe ? "" : standing.Reason ?? "it is not a member"));
        if (state.Declines is "")
        {
            state.Services.AddRange(await Task.WhenAll(services.Select(ProbeAsync)).ConfigureAwait(false));
        }

        lock (_gate)
        {
            // A replica that declines is asked again soon, because that costs no read.
            _renewAtMs = Ambient.TickCount + (state.Declines is "" ? RenewMs : RenewMs / 10);
            _state = _isStopping || state.Equals(_state) ? _state : state;
        }
    }

    private async Task<ServiceState> ProbeAsync(KeyValuePair<string, IServedService> service)
    {
        ReadResult read = await service.Value.Group.ReadAsync(Probe).ConfigureAwait(false);
        ServiceState state = _templates[service.Key].Clone();
        (state.History, state.Problem) = (service.Value.Group.History, read.IsGranted ? "" : $"{read.Refusal.Code}");
        return state;
    }
}
