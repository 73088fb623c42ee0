using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Analyzers.Tests.StoredValues;

/// <summary>Writes a release as C#.</summary>
internal sealed class Source(Release release)
{
    /// <summary>The types that are not in the application's project.</summary>
    internal string Library => release.Home == Home.Application ? "" : Lines(release.Types.Skip(1).Select(Declare));

    private Declaration Root => release.Root;

    /// <summary>Parameters with a default must come last.</summary>
    private IEnumerable<Field> Parameters => Root.Fields.OrderBy(static it => it.HasConstant);

    internal string Application(IEnumerable<Instance> samples) => $$"""
        {{Lines(release.Types.Take(release.Home == Home.Application ? int.MaxValue : 1).Select(Declare))}}
        [Replicated(Deterministic = true)] public sealed partial class Holder : IProbe
        {
        {{Lines(Root.Fields.Select(it => $"    {StoredAs(it)}public {Of(it.Type)} {it.Name}{Initializer(it)};"))}}
            [NotStored] public object? Held { get; set; }
            [Command] public void Load()
            {
        {{Lines(Root.Fields.Select(it => $"        {it.Name} = (({Root.Name})Held!).{it.Name};"))}}
            }
            {{Report}}
        }
        [Replicated(Deterministic = true)] public sealed partial class Caller : IProbe
        {
            [NotStored] public object? Held { get; set; }
            [Command] public void Put({{List(Parameters.Select(Parameter))}}) => Held = {{New(Root, Lower)}};
            [Command] public {{Root.Name}} Echo() => ({{Root.Name}})Held!;
            [Query] public {{Root.Name}} Peek() => ({{Root.Name}})Held!;
            {{Report}}
        }
        public sealed class Driver() : Driver<Holder, Caller, {{Root.Name}}>(
            {{Root.Name}}.Serializer,
            (group, row) => group.PutAsync({{List(Parameters.Select(static it => $"row.{it.Name}"))}}),
            group => group.LoadAsync(), (group, key) => group.EchoAsync(key), group => group.PeekAsync(),
            [
        {{Lines(samples.Select(it => $"        () => {Of(it, new DeclaredType(Root.Id))},"))}}
            ]);
        """;

    internal string Of(Value? value, TypeUse type) => value switch
    {
        Scalar scalar => scalar.Source,
        Chosen chosen => OfChoices(chosen, release[((DeclaredType)type).Id].Name),
        Pair pair => $"({Of(pair.First, ((PairType)type).First)}, {Of(pair.Second, ((PairType)type).Second)})",
        Items items => OfItems(items),
        Instance instance => New(instance.Type, it => Of(instance.Fields[it.Id], it.Type)),
        _ => "null",
    };

    private string Report => !release.HasReport ? "" : """
        [Query] public int Report(string[] names) => names.ToHashSet().Count
                + new SortedSet<string>(names, StringComparer.InvariantCulture).Count
                + names.ToImmutableHashSet(StringComparer.InvariantCulture).Count;
        """;

    private static string Lines(IEnumerable<string> lines) => string.Join('\n', lines);

    private static string List(IEnumerable<string?> parts) => string.Join(", ", parts.OfType<string>());

    private static string Lower(Field field) => char.ToLowerInvariant(field.Name[0]) + field.Name[1..];

    private static string StoredAs(Named named, string target = "") =>
        named.StoredAs is null ? "" : $"[{target}StoredAs(\"{named.StoredAs}\")] ";

    /// <summary>The members that the primary constructor takes. One of its own type could make it a copy constructor.
    /// </summary>
    private static IEnumerable<Field> Positional(Declaration type) => type.Fields.Where(it =>
        type.Form is not (Form.Properties or Form.Abstract) && !it.IsInitialized && !type.IsLink(it));

    private static string OfChoices(Chosen chosen, string type) => string.Join(
        " | ",
        chosen.Choices.Select(it => $"{type}.{it.Name}")
            .Concat(chosen.HasNumber ? [$"({type}){chosen.Unnamed}"] : []));

    private static string DeclareEnum(Declaration type) =>
        $"{(type.Form == Form.Flags ? "[Flags] " : "")}public enum {type.Name} {{ "
        + List(type.Choices.Select(it => $"{StoredAs(it)}{it.Name} = {type.NumberOf(it.Id)}"))
        + (type.Alias is { } alias ? $", Alias{type.Id} = {type.Choices[alias].Name} }}" : " }");

    private string Declare(Declaration type)
    {
        if (type.IsEnum)
        {
            return DeclareEnum(type);
        }

        bool hides = type.Form == Form.PrivateFields;
        string kind = type.Form switch
        {
            Form.Record => "partial record",
            Form.Struct => "partial record struct",
            Form.Abstract => "abstract partial record",
            _ => "partial class",
        };
        IEnumerable<string> parameters = Positional(type).Select(it =>
            hides ? $"{Of(it.Type)} {Lower(it)}" : $"{StoredAs(it, "property: ")}{Of(it.Type)} {it.Name}");
        IEnumerable<string> members =
        [
            .. Positional(type).Where(_ => hides).Select(it =>
                $"    {StoredAs(it)}private readonly {Of(it.Type)} _{Lower(it)} = {Lower(it)};\n"
                + $"    public {Of(it.Type)} {it.Name} => _{Lower(it)};"),
            .. type.Fields.Except(Positional(type)).Select(it =>
                $"    {StoredAs(it)}public {Of(it.Type)} {it.Name} {{ get; {(hides ? "set" : "init")}; }}"
                + (it.CopyOf is { } source ? $" = {(hides ? Lower(source) : source.Name)};"
                    : it.IsInitialized ? $"{Initializer(it)};"
                    : "")),
        ];
        return $"{(type == Root || release.Home == Home.MarkedLibrary ? "[Replicated] " : "")}{StoredAs(type)}"
            + $"public {kind} {type.Name}"
            + (type.Form is Form.Properties or Form.Abstract ? "" : $"({List(parameters)})")
            + $"{(type.Base is { } parent ? $" : {release[parent].Name}" : "")}\n{{\n{Lines(members)}\n}}";
    }

    private string Initializer(Field field) =>
        field.Initializer is null ? "" : $" = {Of(ValueDraw.InitialOf(release, field), field.Type)}";

    private string Parameter(Field field) =>
        $"{StoredAs(field)}{Of(field.Type)} {Lower(field)}{(field.HasConstant ? Initializer(field) : "")}";

    private string New(Declaration type, Func<Field, string> valueOf) =>
        $"new {type.Name}({List(Positional(type).Select(valueOf))}) {{ "
        + $"{List(release.FieldsOf(type).Except(Positional(type)).Select(it => $"{it.Name} = {valueOf(it)}"))} }}";

    private string Of(TypeUse type) => type switch
    {
        ScalarType scalar => scalar.Type.Name,
        PairType pair => $"({Of(pair.First)}, {Of(pair.Second)})",
        CollectionType { Name: "Array" } array => $"{Of(array.Item)}[]",
        CollectionType collection => collection.Name + ArgumentsOf(collection),
        _ => release[((DeclaredType)type).Id].Name,
    } + (type.IsNullable ? "?" : "");

    private string ArgumentsOf(CollectionType type) => type is { IsMap: true, Item: PairType entry }
        ? $"<{Of(entry.First)}, {Of(entry.Second)}>"
        : $"<{Of(type.Item)}>";

    private string OfItems(Items items)
    {
        CollectionType type = items.Type;
        IEnumerable<string> all = items.All.Select(it => (type.IsMap ? "new" : "") + Of(it, type.Item));
        string arguments = ArgumentsOf(type);
        string item = type.IsMap ? $"KeyValuePair{arguments}" : Of(type.Item);
        string array = $"({item}[])[{List(type.Name is "Stack" or "ImmutableStack" ? all.Reverse() : all)}]";
        string? content = items.All is [] ? null
            : type.Name is "SortedDictionary" or "SortedList" ? $"new Dictionary{arguments}({array})"
            : array;
        string? comparer = items.Comparer is null ? null : $"StringComparer.{items.Comparer}";
        string built = type.Name is "IReadOnlySet" ? "HashSet"
            : type.IsInterface ? type.Name["IReadOnly".Length..]
            : type.Name;
        return type.Name is "Array" ? array
            : type.Name.StartsWith("Immutable", StringComparison.Ordinal)
                ? $"{built}.Create{(content is null ? "" : "Range")}{arguments}({List([comparer, content])})"
            : $"new {built}{arguments}({List([content, comparer])})";
    }
}
