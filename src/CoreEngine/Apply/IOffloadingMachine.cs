namespace CoreEngine.Apply;

/// <summary>An inline state machine that runs on a worker while its state is large.</summary>
/// <remarks>All members are called on the shard's thread.</remarks>
internal interface IOffloadingMachine
{
    /// <summary>Whether the next batch or query could take long. Read only while no worker is in the machine.</summary>
    bool NeedsWorker { get; }

    /// <summary>A worker is about to enter the machine.</summary>
    void WorkerStarting();

    /// <summary>It has left. The shard's services get a turn before the next one starts.</summary>
    void WorkerReturned();
}
