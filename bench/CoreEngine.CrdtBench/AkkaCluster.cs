using System;
using System.Linq;
using System.Threading.Tasks;
using Akka.Actor;
using Akka.Cluster;
using Akka.Configuration;
using Akka.DistributedData;

namespace CoreEngine.CrdtBench;

/// <summary>Three Akka.NET Distributed Data nodes in this process, on loopback. They store nothing.</summary>
internal sealed class AkkaCluster(ActorSystem[] systems) : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);
    private readonly IActorRef _replicator = DistributedData.Get(systems[0]).Replicator;

    /// <summary>The node that takes the calls.</summary>
    internal UniqueAddress Self { get; } = Cluster.Get(systems[0]).SelfUniqueAddress;

    internal static async Task<AkkaCluster> StartAsync()
    {
        ActorSystem[] systems = [.. Enumerable.Range(1, 3).Select(static _ => ActorSystem.Create("bench", Settings()))];
        foreach (ActorSystem system in systems)
        {
            _ = DistributedData.Get(system);
        }

        Address seed = Cluster.Get(systems[0]).SelfAddress;
        await Task.WhenAll(systems.Select(system => Cluster.Get(system).JoinAsync(seed))).WaitAsync(Timeout);
        return new AkkaCluster(systems);
    }

    internal ValueTask<IGetResponse> GetAsync<T>(IKey<T> key)
        where T : IReplicatedData<T> =>
        new(_replicator.Ask<IGetResponse>(Dsl.Get(key, ReadLocal.Instance)));

    internal ValueTask<IUpdateResponse> UpdateAsync<T>(IKey<T> key, T initial, Func<T, T> modify)
        where T : IReplicatedData<T> =>
        new(_replicator.Ask<IUpdateResponse>(Dsl.Update(key, initial, WriteLocal.Instance, modify)));

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(systems.Select(static system => system.Terminate())).WaitAsync(Timeout);

    /// <summary>The defaults, except that nothing is logged and a frame can hold the whole set.</summary>
    private static Config Settings() => ConfigurationFactory.ParseString("""
        akka.loglevel = OFF
        akka.stdout-loglevel = OFF
        akka.actor.provider = cluster
        akka.coordinated-shutdown.run-by-actor-system-terminate = off
        akka.remote.dot-netty.tcp {
          hostname = "127.0.0.1"
          port = 0
          maximum-frame-size = 4000000b
          send-buffer-size = 8000000b
          receive-buffer-size = 8000000b
        }
        """).WithFallback(DistributedData.DefaultConfig());
}
