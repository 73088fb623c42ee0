using System;
using CoreEngine.Loop;
using CoreEngine.Maintenance;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Requests the erasure of the logs that hold a partition's deleted documents: its own, and the control
/// group's if there were ordered changes.</summary>
/// <remarks>Shard's thread only, while no worker has the state.</remarks>
internal sealed class ErasureRequests
{
    private bool _awaitsControl;

    /// <summary>An earlier request covers the ordered changes up to this sequence of actor 0.</summary>
    private ulong _requestedOrder;

    internal void Turn(DocumentReplication partition)
    {
        if (partition.Machine.Directory!.DeletedContents.TakeLeft())
        {
            GroupRuntime log = partition.Log;
            ErasureOf(log).Request(log, log.Suffix.LastIndex, log.Options.Snapshots.Age, forcesTrim: false);
            _awaitsControl = true;
        }

        if (_awaitsControl)
        {
            var machine = (ControlMachine)partition.Control.Machine;
            lock (machine.Gate)
            {
                _awaitsControl = !TryRequestControl(partition, machine.State);
            }
        }
    }

    private static LogErasure ErasureOf(GroupRuntime group) => group.Loop.Service<LogReclaimer>().Erasure;

    /// <returns>False while the control state lacks the partition's last cut, with which it drops the changes.
    /// </returns>
    private bool TryRequestControl(DocumentReplication partition, ControlState state)
    {
        if (state.Find(partition.Id) is not { } document
            || !Vectors.Covers(document.Cut.Vector, partition.Machine.State.Stable.Sequences))
        {
            return false;
        }

        if (document.LastOrder > _requestedOrder)
        {
            _requestedOrder = Vectors.At(document.Cut.Vector, 0);
            GroupRuntime control = partition.Control;
            ulong index = state.Index;
            TimeSpan age = partition.Log.Options.Snapshots.Age;
            control.Loop.Post(() => ErasureOf(control).Request(control, index, age, forcesTrim: true));
        }

        return true;
    }
}
