using System.Globalization;

namespace CoreEngine.Simulation.Exploration;

/// <summary>What can happen to one replica.</summary>
internal enum InputKind
{
    /// <summary>The election timeout ends.</summary>
    TimeOut = 0,

    /// <summary>A leader has not heard from a quorum for an election timeout.</summary>
    StepDown,

    /// <summary>A leader's heartbeat is due.</summary>
    Heartbeat,

    /// <summary>A heartbeat is due, and sent entries have been unacknowledged for an election timeout.</summary>
    Resend,

    /// <summary>The application proposes a command.</summary>
    Propose,

    /// <summary>The oldest write completes.</summary>
    Persist,

    /// <summary>The process dies and starts again.</summary>
    Crash,

    /// <summary>A message arrives.</summary>
    Deliver,

    /// <summary>A turn of the loop in which nothing else happens.</summary>
    Settle,

    /// <summary>An operator requests a membership change.</summary>
    Change,

    /// <summary>Makes a durable snapshot of the applied state and trims the log that it covers.</summary>
    TakeSnapshot,

    /// <summary>A leader sends its snapshot to a replica that needs it.</summary>
    SendSnapshot,

    /// <summary>The state machine has restored the received snapshot.</summary>
    Restored,

    /// <summary>A command arrives that a follower has forwarded.</summary>
    Forward,

    /// <summary>A linearizable read begins.</summary>
    Read,
}

/// <summary>One input to one replica.</summary>
/// <param name="Kind">The kind of input.</param>
/// <param name="LosesWrites">Whether the replica crashes in the same step. Messages sent immediately survive, and the
/// step's writes are lost.</param>
/// <param name="Operand">Deliver: the message. Propose: the command. Change: its number in the plan.
/// SendSnapshot: to whom. Forward: 16 times the command, plus the follower. Read: the length of the committed log.
/// </param>
internal readonly record struct Input(InputKind Kind, bool LosesWrites = false, int Operand = 0)
{
    /// <summary>The input packed into an integer.</summary>
    internal uint Code => ((uint)Operand << 5) | (LosesWrites ? 16u : 0) | (uint)Kind;

    internal static Input Of(uint code) => new((InputKind)(code & 15), (code & 16) != 0, (int)(code >> 5));

    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture, $"{Kind}{(LosesWrites ? " and crash before the write" : string.Empty)}");
}
