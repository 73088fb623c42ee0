using System.Collections.Generic;

namespace CoreEngine.Cli.Traces;

/// <summary>An edit in code points of the text just before it.</summary>
internal readonly record struct TracePatch(int Position, int Deleted, string Inserted);

/// <summary>Edits that one agent made together.</summary>
/// <param name="Transaction">Its index in the file, for messages.</param>
/// <param name="Agent">The agent's rank, which breaks ties between concurrent insertions.</param>
/// <param name="Sequence">Counts the agent's steps, and breaks ties within an agent.</param>
/// <param name="Parents">The earlier steps whose merge the agent saw. Empty in a sequential trace.</param>
internal sealed record TraceStep(int Transaction, int Agent, int Sequence, int[] Parents, TracePatch[] Patches);

/// <summary>A recorded editing session and the text that it must end with.</summary>
internal sealed record EditingTrace(string Start, string End, bool IsConcurrent, IReadOnlyList<TraceStep> Steps);
