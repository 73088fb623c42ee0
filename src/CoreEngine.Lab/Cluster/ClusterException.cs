using System;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Cli.Cluster;

/// <summary>A cluster of processes, or its machine, did not do what was expected in time.</summary>
[SuppressMessage("Design", "CA1032", Justification = "internal, and always has a message")]
internal sealed class ClusterException(string message, Exception? cause = null) : Exception(message, cause);
