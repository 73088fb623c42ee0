namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// The component at fault when a monitor fires. The first nine correspond to classes of replication bugs; the rest are
/// other parts of the engine.
/// </summary>
internal static class Component
{
    /// <summary>Phantom commit: a commit certificate that is not valid under the authority that made it.</summary>
    internal const string SetsAndEpochs = "commit rule";

    /// <summary>Split brain: overlapping or unenforced authority certificates.</summary>
    internal const string Authority = "leadership";

    /// <summary>Resurrected history: an old branch is treated as the committed prefix.</summary>
    internal const string Trunk = "committed prefix";

    /// <summary>Zombie side effects: something left the engine without the evidence for it, or twice.</summary>
    internal const string Externalization = "receipts";

    /// <summary>Read anomaly: a read certificate weaker than claimed.</summary>
    internal const string Observation = "read guarantees";

    /// <summary>Data loss after an acknowledgement: the entry was not actually durable.</summary>
    internal const string DurableFrontier = "durability";

    /// <summary>A replica needs trimmed entries and cannot get a snapshot.</summary>
    internal const string Resources = "resource limits";

    /// <summary>Two configurations that do not intersect.</summary>
    internal const string Membership = "membership";

    /// <summary>No progress, or storms of elections.</summary>
    internal const string Liveness = "liveness";

    /// <summary>The order and monotonicity of the log's frontiers.</summary>
    internal const string Lattice = "frontier order";

    /// <summary>Recovery from disk: which records may be truncated and which must survive.</summary>
    internal const string Recovery = "storage recovery";

    /// <summary>The application's state machine and the delivery of commands to it.</summary>
    internal const string Machine = "state machine";

    /// <summary>Queues, slots and pending entries, which must be bounded, and empty when idle.</summary>
    internal const string Memory = "bounded memory";

    /// <summary>Convergence, atomicity and causal order of documents.</summary>
    internal const string Documents = "documents";

    /// <summary>The consensus cores.</summary>
    internal const string Protocol = "protocol core";

    /// <summary>Bytes on disk, rings and transports.</summary>
    internal const string Storage = "log and ring";

    /// <summary>The shard's loop and the public engine.</summary>
    internal const string Loop = "engine loop";

    /// <summary>The simulation itself.</summary>
    internal const string World = "simulation";
}
