using System.Collections.Generic;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Reads;

namespace CoreEngine.Apply;

/// <summary>The queries that run together between two batches of commands.</summary>
internal sealed class QueryBatch(GroupContext group, ReadScheduler reads)
{
    /// <summary>The position of the query that is running; -1 for none.</summary>
    private int _running = -1;

    internal List<ReadyRead> Items { get; } = [];

    /// <param name="isStalled">All but the running query were abandoned.</param>
    internal IReadRequest? FirstAwaited(bool isStalled) =>
        (isStalled ? Volatile.Read(ref _running) : 0) is >= 0 and var at && at < Items.Count ? Items[at].Request : null;

    /// <summary>On the state machine's thread.</summary>
    internal void Run()
    {
        foreach (ReadyRead read in Items)
        {
            Volatile.Write(ref _running, _running + 1);
            if (read.Point.Certificate.Proof == ReadProof.History)
            {
                VersionedReads.Run(group, read);
            }
            else
            {
                read.Request.Run(group.Machine, read.Point);
            }
        }

        Volatile.Write(ref _running, -1);
    }

    internal void Resume()
    {
        foreach (ReadyRead read in Items)
        {
            reads.CheckAgain(read);
            group.Shard.Completions.Add(read.Request, read.Request.Mode);
        }

        Items.Clear();
    }

    /// <summary>Refuses the queries that a worker holds, because it may never return.</summary>
    internal void Abandon(in Refusal refusal, bool sparesRunning)
    {
        int spared = sparesRunning ? Volatile.Read(ref _running) : -1;
        for (int i = 0; i < Items.Count; i++)
        {
            if (i != spared && Items[i].Request.TryAbandon(refusal))
            {
                group.Shard.Completions.Add(Items[i].Request, Items[i].Request.Mode);
            }
        }
    }
}
