using System;
using System.Buffers;
using System.Collections;
using System.Collections.Generic;
using System.Linq;
using System.Reflection;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Keeps a null or zero that the context omits from being replaced by an initializer that uses a constructor's
/// argument, such as <c>Left = Total - Paid</c>. Sample arguments may not reveal that initializer.</summary>
/// <remarks>A log must replay as in earlier releases, so only the caller's side differs: how a command is written, and
/// how a reply is read.</remarks>
internal static class OmittedDefaults
{
    /// <summary>What an accessor threw while this thread cleared the reply that it is reading, or null.</summary>
    [ThreadStatic]
    private static string? _refusal;

    /// <summary>Returns whether a member may have such an initializer. A reply's is undone when it is read.</summary>
    internal static bool Protect(JsonTypeInfo type, JsonMember[] members, bool usesBuilder, JsonContract contract)
    {
        if ((type.ConstructorAttributeProvider as ConstructorInfo)?.GetParameters() is not [_, ..])
        {
            return false;
        }

        // Unlike the builder, the generated code overwrites an init-only property.
        JsonMember[] omitted =
            [.. members.Where(IsOmitted).Where(member => usesBuilder || member.Property.AssociatedParameter is null)];

        // Until a group is strict, its replies lack an ignored member whatever its value.
        JsonMember[] cleared =
            [.. omitted.Where(member => !member.IsIgnoredAsReadOnly && (member.IsPlain || contract.KeepsDefaults))];
        if (cleared is not [] && contract.Use == JsonUse.Reply)
        {
            type.OnDeserializing = (instance => Clear(instance, cleared, contract)) + type.OnDeserializing;
        }

        return omitted is not [];
    }

    /// <summary>Writes defaults only if the value would lose one, because a retry must have the same bytes in every
    /// release.</summary>
    internal static JsonTypeInfo WriterFor<T>(T value, JsonContract contract)
    {
        if (contract.MayReplaceDefaults && LosesDefault(value, contract))
        {
            return contract.WithDefaults.Writing;
        }

        return contract.Writing;
    }

    /// <exception cref="UnserializableException">An accessor refuses a default that the reply needs.</exception>
    internal static T ReadReply<T>(ReadOnlySpan<byte> json, JsonTypeInfo type, JsonContract contract)
    {
        if (!contract.MayReplaceDefaults)
        {
            return contract.Read<T>(json);
        }

        _refusal = null;
        T reply = ReadCleared<T>(json, type, contract);
        return _refusal is { } refusal && !JsonTree.IsExactCopy(json, reply, type, contract.Shape)
            ? throw new UnserializableException(refusal)
            : reply;
    }

    /// <summary>Undoing an initializer may run the application's setters. Such a copy is used only if it is exact.
    /// </summary>
    private static T ReadCleared<T>(ReadOnlySpan<byte> json, JsonTypeInfo type, JsonContract contract)
    {
        T reply = contract.Read<T>(json);
        if (!contract.NeedsReadBack)
        {
            return reply;
        }

        if (JsonTree.IsExactCopy(json, reply, type, contract.Shape))
        {
            return reply;
        }

        T cleared = contract.WithDefaults.Read<T>(json);
        return JsonTree.IsExactCopy(json, cleared, type, contract.Shape) ? cleared : reply;
    }

    private static bool IsOmitted(JsonMember member) =>
        member is { IsOmittable: true, HasInitializer: false, Parameter: null, Get: not null, Set: not null };

    private static bool IsDefault(object? value, JsonMember member) =>
        Equals(value, JsonMember.DefaultOf(member.Property.PropertyType));

    private static void Clear(object reply, JsonMember[] members, JsonContract contract)
    {
        if (contract.NeedsReadBack && !contract.KeepsDefaults)
        {
            // The replicas read such a reply too, and cache its loss. They must keep agreeing with earlier releases.
            return;
        }

        foreach (JsonMember member in members)
        {
            try
            {
                if (!IsDefault(member.Get!(reply), member))
                {
                    member.Set!(reply, JsonMember.DefaultOf(member.Property.PropertyType));
                }
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                // The JSON may still set the member, so only ReadReply can tell whether a value was lost.
                _refusal = $"{reply.GetType().Name}.{member.Property.Name} refuses an omitted default: {error.Message}";
            }
        }
    }

    private static bool LosesDefault<T>(T value, JsonContract contract)
    {
        var json = new ArrayBufferWriter<byte>();
        JsonOutput.Write(json, value, contract.Writing);
        Dictionary<JsonMember, int> kept = CountDefaults(contract.Read<T>(json.WrittenSpan), contract);
        return CountDefaults(value, contract).Any(each => each.Value > kept.GetValueOrDefault(each.Key));
    }

    /// <summary>Counts how often each omittable member has its default. A copy may order its items differently.
    /// </summary>
    private static Dictionary<JsonMember, int> CountDefaults(object? root, JsonContract contract)
    {
        Dictionary<JsonMember, int> counts = [];
        HashSet<object> seen = new(ReferenceEqualityComparer.Instance);
        Visit(root, contract.Root);
        return counts;

        void Visit(object? value, Shape shape)
        {
            if (value is null || !seen.Add(value))
            {
                return;
            }

            foreach (object? item in ItemsOf(value, shape))
            {
                Visit(item, shape.Item);
            }

            foreach (ShapeMember member in shape.CaseOf(value).Members.Values)
            {
                VisitMember(value, member);
            }

            if (!contract.KeepsReferences)
            {
                // JSON copies an object that is held twice.
                _ = seen.Remove(value);
            }
        }

        void VisitMember(object owner, ShapeMember member)
        {
            if (member.Source is not { IsComputed: false, Get: { } get } source)
            {
                return;
            }

            object? value = get(owner);
            if (!IsDefault(value, source))
            {
                Visit(value, member.Shape);
            }
            else if (IsOmitted(source))
            {
                counts[source] = counts.GetValueOrDefault(source) + 1;
            }
        }
    }

    private static IEnumerable ItemsOf(object value, Shape shape) => shape.Kind switch
    {
        Shape.Map => MapEntries.ValuesOf(value),
        Shape.List or Shape.Set when Slice.ItemsOf(value) is { } items => items,
        _ => Array.Empty<object>(),
    };
}
