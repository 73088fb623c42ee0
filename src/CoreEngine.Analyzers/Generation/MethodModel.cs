using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>A command, query or alarm, and its entry in the nested class Methods.</summary>
internal sealed class MethodModel(IMethodSymbol method)
{
    private static readonly string[] Kinds = ["Command", "Query", "Alarm"];

    internal IMethodSymbol Symbol => method;

    internal bool IsQuery => method.IsMarked("Query");

    internal bool IsAlarm => method.IsMarked("Alarm");

    internal string StoredName => Code.GivenName(method) ?? method.Name;

    /// <summary>The parameters that a caller passes. For the alarm of a row, that is its key.</summary>
    internal IParameterSymbol[] Parameters { get; } =
    [
        .. method.Parameters.Where(static it => !IsContext(it))
            .Take(AlarmModel.TableOf(method) is null ? int.MaxValue : 1),
    ];

    internal string Access => method.DeclaredAccessibility == Accessibility.Public ? "public" : "internal";

    internal string Result => method.ReturnsVoid ? "global::System.ValueTuple" : Code.Of(method.ReturnType);

    internal static IEnumerable<MethodModel> In(INamedTypeSymbol type) =>
        from level in type.SelfAndBases().Where(it => it.ContainingAssembly.Is(type.ContainingAssembly))
        from method in level.GetMembers().OfType<IMethodSymbol>()
        where Kinds.Any(method.IsMarked)
        select new MethodModel(method);

    /// <summary>Reports the first rule that the method breaks.</summary>
    internal bool Check(Unit unit, MethodModel[] all)
    {
        unit.RequireDistinct(Parameters.Select(static it => (StoredNameOf(it), (ISymbol)it)));
        bool isUnwrapped = Parameters.Any(static it => StoredNameOf(it) is "");
        (bool Holds, string Rule)[] rules =
        [
            (Kinds.Count(method.IsMarked) == 1, "can have only one of [Command], [Query] and [Alarm]."),
            (method is { IsStatic: false, Arity: 0, MethodKind: MethodKind.Ordinary },
                "must be an instance method without type parameters."),
            (!method.IsAsync && !method.ReturnType.IsIn("System.Threading.Tasks"),
                "must not be asynchronous. Return the value itself; the generated call is asynchronous."),
            (all.First(it => it.Symbol.Name == method.Name) == this, "is an overload. Give it a name of its own."),
            (!all.Any(it => it.Reserves(method.Name)), "has a name that another method's generated code needs."),
            (Parameters.All(static it => it.RefKind is RefKind.None or RefKind.In),
                "must have no ref or out parameter. Return a record instead."),
            (!Parameters.Any(static it => it.Type.Name is "CancellationToken" || it.IsMarked("NotStored")),
                "can take only stored arguments and a CommandContext. The generated call has a cancellation token."),
            (Parameters.Length <= ObjectWriter.FieldsMax, "has too many parameters. Group some in a record."),
            (!isUnwrapped || (Parameters.Length, StoredName, all.Count(static it => !it.IsQuery)) is (1, "", 1),
                "has a parameter without a stored name. It must then have no other, be the only command, and have "
                + "[StoredAs(\"\")] itself."),
            .. IsAlarm ? new AlarmModel(unit, this).Rules() : RulesOfCall(unit),
        ];
        return rules.All(it => unit.Require(it.Holds, method, it.Rule));
    }

    internal IEnumerable<string> Write(Unit unit, CodecWriter codecs)
    {
        string arguments = $"{Code.Of(unit.Type)}.Methods.{method.Name}Arguments";
        string codec = codecs.Objects.DeclareStruct(arguments, out _);
        if (unit.KeepsJsonFormat)
        {
            codecs.AddStatement($"{Code.Model}.AllowRepeats({codec});");
        }

        foreach (IParameterSymbol parameter in Parameters)
        {
            string name = PropertyOf(parameter);
            string? initial = parameter.HasExplicitDefaultValue
                ? Code.Constant(parameter.ExplicitDefaultValue, parameter.Type)
                : parameter.NullableAnnotation == NullableAnnotation.Annotated ? "default" : null;
            codecs.Objects.AddField(
                (arguments, codec), (StoredNameOf(parameter), parameter),
                (Code.Of(parameter.Type), codecs.Of(parameter.Type, parameter)), $"it.{name}",
                $"it with {{ {name} = value }}", initial);
        }

        string result = method.ReturnsVoid ? $"{Code.Model}.Void" : codecs.Of(method.ReturnType, method);
        string type = $"global::CoreEngine.Generated.ReplicatedMethod<{arguments}, {Result}>";
        return
        [
            $"/// <summary>The arguments of <c>{method.Name}</c>.</summary>",
            $"{Access} readonly record struct {method.Name}Arguments("
                + $"{Code.List(Parameters.Select(static it => $"{Code.Of(it.Type)} {PropertyOf(it)}"))});",
            $"/// <summary>The stored name and the serializers of <c>{method.Name}</c>.</summary>",
            $"{Access} static {type} @{method.Name} {{ get; }} = "
                + $"new {type}({Code.Of(StoredName)}, isQuery: {Code.Of(IsQuery)}, {codec}, {result}, "
                + $"static (machine, it, context) => {Body(unit)})"
                + $"{(FreesMemory(unit.Project) ? " { FreesMemory = true }" : "")}"
                + Rejections.Write(unit, this)
                + $"{(unit.Reads is "null" ? "" : $".Convert({unit.Reads}, {unit.Writes})")};",
        ];
    }

    internal static bool IsContext(IParameterSymbol parameter) =>
        parameter.Type.FullName() is "CoreEngine.CommandContext";

    private static string StoredNameOf(IParameterSymbol parameter) =>
        AlarmModel.TableOf(parameter.ContainingSymbol) is not null ? "Key"
        : Code.GivenName(parameter) ?? Code.Capitalized(parameter.Name);

    /// <summary>A record has these members itself.</summary>
    private static string PropertyOf(IParameterSymbol parameter) => Code.Capitalized(parameter.Name) switch
    {
        ("Clone" or "Equals" or "ToString" or "GetType" or "GetHashCode" or "Deconstruct") and var taken => $"{taken}_",
        var free => free,
    };

    private static bool MayBeLazy(ITypeSymbol type, Project project, List<ITypeSymbol> seen)
    {
        bool isNew = (project.Declares(type) || project.IsLibrary(type)) && !seen.Any(type.Is);
        seen.Add(type);
        IEnumerable<ITypeSymbol> parts =
        [
            .. type is IArrayTypeSymbol array ? [array.ElementType] : (type as INamedTypeSymbol)?.TypeArguments ?? [],
            .. from kind in isNew ? project.TypesNear(type) : []
               where kind.SelfAndBases().Concat(kind.AllInterfaces).Any(type.Is)
               from stored in StoredField.Of(kind, project)
               select stored.Field.Type,
        ];
        return type.Name is "IEnumerable" || parts.Any(part => MayBeLazy(part, project, seen));
    }

    /// <summary>An alarm may be what removes expired data, and no caller could retry it.</summary>
    private bool FreesMemory(Project project) => IsAlarm || (!IsQuery
        && (method.Attribute("Command").Argument("FreesMemory").Value as bool? ?? !new Growth(project).MayAdd(method)));

    private bool Reserves(string name) =>
        name == $"{method.Name}Arguments" || (IsQuery && name == $"Watch{method.Name}");

    private (bool, string)[] RulesOfCall(Unit unit) =>
    [
        (IsQuery || unit.Type.IsTransactional() || !MayBeLazy(method.ReturnType, unit.Project, []),
            "has an IEnumerable in its result, which only the caller's replica would run. Use an array or a list."),
        (method.DeclaredAccessibility is Accessibility.Public or Accessibility.Internal, "must be public or internal."),
        (!IsQuery || !method.ReturnsVoid, "is a query, and must return a value."),
        (!IsQuery || Parameters.Length == method.Parameters.Length,
            "is a query, which has no CommandContext. Pass the time as an argument."),
    ];

    private string Body(Unit unit)
    {
        string machine = $"(({Code.Of(unit.Type)})machine)";
        IEnumerable<string> values = method.Parameters.Select(
            it => IsContext(it) ? "context" : Parameters.Any(it.Is) ? $"it.{PropertyOf(it)}" : "row");
        string call = $"{machine}.@{method.Name}({Code.List(values)})";
        string? key = Parameters.Select(static it => $"it.{PropertyOf(it)}").FirstOrDefault();
        string statement = IsAlarm ? new AlarmModel(unit, this).Guard(machine, key, call) : $"{call};";
        return method.ReturnsVoid ? $"{{ {statement} return default; }}" : call;
    }
}
