using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace CoreEngine.Hosting.DataProtection;

/// <summary>Adds or removes the XML of a key or revocation. Repeating it has no further effect.</summary>
internal sealed record KeyRingChange(string Xml, bool IsRemoval);

/// <summary>The elements of a key ring. The reply is whether the ring changed.</summary>
internal sealed class KeyRingMachine() : StateMachine<ImmutableList<string>, KeyRingChange, bool>(
    [], KeyRingJson.Default)
{
    internal const int MaxElements = 4096;

    /// <summary>Its callers block threads of the pool, so it must not wait for one.</summary>
    public override bool InlineSafe => true;

    /// <summary>The ring is bounded, and nobody can sign in once its keys have expired.</summary>
    protected override bool FreesMemory(KeyRingChange command) => true;

    protected override bool Apply(KeyRingChange command, CommandContext context)
    {
        bool isPresent = State.Contains(command.Xml);
        if (isPresent != command.IsRemoval)
        {
            return false;
        }

        if (!command.IsRemoval && State.Count >= MaxElements)
        {
            throw new CommandRejectedException($"The key ring is at its limit of {MaxElements} keys and revocations. "
                + "Delete expired keys with XmlKeyManager.DeleteKeys.");
        }

        State = command.IsRemoval ? State.Remove(command.Xml) : State.Add(command.Xml);
        return true;
    }
}

[JsonSerializable(typeof(ImmutableList<string>))]
[JsonSerializable(typeof(KeyRingChange))]
internal sealed partial class KeyRingJson : JsonSerializerContext;
