using CoreEngine.Typed.Codecs;

namespace CoreEngine.Generated;

/// <summary>The fields of a replicated class, in the role of a generic state machine's State. An outbox undid an
/// assignment to that, so its log replays to the same state and effects only under the same rule.</summary>
internal abstract class FormerState
{
    /// <summary>The class asks for that rule. Otherwise this only finds the commands for which it matters.</summary>
    internal bool IsDeclared { get; init; }

    /// <summary>The class keeps the format of a JSON context.</summary>
    internal bool HasMoved { get; init; }

    /// <summary>Only an assignment can change the state.</summary>
    internal abstract bool IsPlainValue { get; }

    internal abstract void Save();

    /// <returns>Whether this undid an assignment, although the class has not asked for that.</returns>
    internal abstract bool Restore();
}

internal sealed class FormerState<TMachine>(TMachine machine, ObjectCodec<TMachine> codec) : FormerState
    where TMachine : class
{
    internal override bool IsPlainValue => codec.Fields.TrueForAll(static it => it.IsPlainValue);

    private TMachine Saved => field ??= codec.CopyFields(machine);

    internal override void Save()
    {
        foreach (FieldCodec<TMachine> each in codec.Fields)
        {
            each.Move(machine, Saved);
        }
    }

    internal override bool Restore()
    {
        bool wasAssigned = false;
        foreach (FieldCodec<TMachine> each in codec.Fields)
        {
            wasAssigned |= !IsDeclared && !each.IsSame(Saved, machine);
            each.Move(Saved, machine);
        }

        return wasAssigned;
    }
}
