using System.Linq;
using System.Text.Json;

namespace CoreEngine.Typed.Json;

/// <summary>Checks the constructor arguments that a context leaves out as read-only. Writing them instead would change
/// the hashes and signed bytes of earlier releases.</summary>
internal static class OmittedArguments
{
    internal static string? FindLoss(object owner, Shape shape, JsonContract contract)
    {
        JsonElement json = JsonSerializer.SerializeToElement(owner, contract.Writing.Options.GetTypeInfo(shape.Type!));
        object? copy = null;
        foreach (JsonMember member in shape.Members.Values.Select(static each => each.Source!))
        {
            // A value that has no JSON, such as a service, is left out on purpose.
            if (!member.IsOmittedArgument || json.TryGetProperty(member.Property.Name, out _)
                || member.Render(member.Get!(owner)) is not { } value)
            {
                continue;
            }

            copy ??= JsonContract.Attempt(() => json.Deserialize(contract.Reading.Options.GetTypeInfo(shape.Type!)));
            if (copy is not null && member.Render(member.Get(copy)) != value)
            {
                return $".{member.Property.Name} would be lost, because the JSON context ignores read-only members. "
                    + "Make it a property with an init accessor, or mark it with [JsonIgnore].";
            }
        }

        return null;
    }
}
