using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Text.Json;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Generated;

/// <summary>Compares the fields that the generator saw with those that a type has in this process.</summary>
internal static class ReflectedFields
{
    internal const DynamicallyAccessedMemberTypes Kept =
        DynamicallyAccessedMemberTypes.PublicFields | DynamicallyAccessedMemberTypes.NonPublicFields;

    private const string Rebuild = "Build the application again with the version of the library that it runs with.";
    private const string SeeBuild = "Build the project with analyzers, whose error CE1020 gives the remedy.";

    internal static void Require([DynamicallyAccessedMembers(Kept)] Type type, Type parent, (string, Type?)[] expected)
    {
        RequireParent(type, parent, Rebuild);
        Dictionary<string, Type> actual = In(type).ToDictionary(static it => it.Name, static it => it.FieldType);
        foreach ((string name, Type? declared) in expected)
        {
            if (!actual.Remove(name, out Type? found) || (declared ?? found) != found)
            {
                throw Refuse(type, name, $"the loaded assembly lacks it, or gives it another type. {Rebuild}");
            }
        }

        if (actual.Keys.FirstOrDefault() is { } added)
        {
            throw Refuse(type, added, $"the library did not have it when the application was built. {Rebuild}");
        }
    }

    /// <summary>Adds the fields that other source generators have given one class of <typeparamref name="T"/>.
    /// </summary>
    internal static void Add<T>(
        ObjectCodec<T> codec,
        [DynamicallyAccessedMembers(Kept)] Type level,
        Type? parent,
        string[] known,
        bool isReadOnly)
    {
        RequireParent(level, parent, SeeBuild);
        foreach (FieldInfo field in In(level))
        {
            // A restore keeps the replicated class itself, and so the handlers of its events.
            if (Array.IndexOf(known, field.Name) >= 0 || field.IsDefined(typeof(NotStoredAttribute))
                || (parent is null && field.FieldType.IsSubclassOf(typeof(Delegate))))
            {
                continue;
            }

            codec.Fields.Add(CodecOf(field, codec));
            codec.Fields[^1].IsDerived = parent is not null;
            codec.HasWritableField |= !isReadOnly || !field.IsInitOnly;

            // The generator did not see a generated Equals either.
            codec.HasIdentity = !typeof(T).IsValueType
                && (codec.HasWritableField || (codec.HasIdentity && !typeof(T).IsAssignableTo(typeof(IEquatable<T>))));
        }
    }

    /// <summary>Vogen adds a stack trace to Debug builds, which says only where an empty value was created.</summary>
    private static List<FieldInfo> In([DynamicallyAccessedMembers(Kept)] Type type)
    {
        List<FieldInfo> fields = [.. type.GetFields(
            BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly)];
        _ = fields.RemoveAll(static it => it.FieldType == typeof(StackTrace));
        return fields;
    }

    private static void RequireParent(Type type, Type? parent, string remedy)
    {
        if (parent is not null && type.BaseType != parent)
        {
            throw new InvalidOperationException(
                $"{type.Name} cannot be stored, because the build did not see its base class {type.BaseType}. "
                + remedy);
        }
    }

    private static FieldCodec<T, object?> CodecOf<T>(FieldInfo field, ObjectCodec<T> owner)
    {
        string declared = DeclaredName(field.Name), stem = declared.TrimStart('_');
        string name = !field.Name.EndsWith("k__BackingField", StringComparison.Ordinal)
            && stem is [var first, ..] && char.IsLetter(first) ? char.ToUpperInvariant(first) + stem[1..] : declared;
        string label = $"{field.DeclaringType!.Name}.{declared}";
        Codec<object?>? value = Scalars.All.Cast<IBoxable>().FirstOrDefault(it => it.Type == field.FieldType)?.Box();
        if (value is null || owner.Fields.Count == 128 || owner.Fields.Exists(it => it.Name == name || it.Name is ""))
        {
            throw Refuse(field.DeclaringType, field.Name, $"another source generator adds it. {SeeBuild}");
        }

        return new(name, label, value, it => field.GetValue(it), Set, Missing);

        T Set(T it, object? part)
        {
            object box = it!;
            field.SetValue(box, part);
            return (T)box;
        }

        object? Missing() => throw new JsonException(
            $"{label} is missing. CoreEngine 0.6.0 did not store the fields that another source generator adds.");
    }

    private static string DeclaredName(string field) => field[0] == '<' ? field[1..field.LastIndexOf('>')] : field;

    private static InvalidOperationException Refuse(Type type, string field, string reason) =>
        new($"{type.Name}.{DeclaredName(field)} cannot be stored, because {reason}");
}
