using System;

namespace CoreEngine.Cli.Cluster;

/// <summary>A cluster of processes, or its machine, did not do what was expected in time.</summary>
internal sealed class ClusterException : Exception
{
    public ClusterException()
    {
    }

    public ClusterException(string message)
        : base(message)
    {
    }

    public ClusterException(string message, Exception inner)
        : base(message, inner)
    {
    }
}
