using System;

namespace CoreEngine.Cli.Cluster;

/// <summary>A cluster of processes, or its machine, did not do what was expected in time.</summary>
internal sealed class ClusterException(string message, Exception? cause = null) : Exception(message, cause);
