using System;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Reconfiguration;

/// <summary><see cref="ReplicaChanges"/>, or a simulation's coordinator, which has no threads.</summary>
internal interface IReplicaChanges
{
    ReplicaChange? Pending { get; }

    Task<ReplicaChangeResult> ChangeAsync(
        ReplicaChange change, IProgress<string>? progress, CancellationToken cancellationToken);

    Task<bool> StopAsync(bool abandons);
}
