using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Visits the types that JSON writes for a state, command, reply or stored value, and reports the losses in
/// docs/internals/releases.md.</summary>
internal sealed class JsonTypes(Project project, ITypeSymbol context, Location call)
{
    /// <summary>Ends the search in a generic type that contains ever larger instances of itself.</summary>
    private const int DepthMax = 64;

    private readonly JsonMembers _members = new(project, context);
    private readonly HashSet<ISymbol> _seen = new(SymbolEqualityComparer.Default);
    private readonly List<ITypeSymbol> _path = [];
    private readonly List<Finding> _findings = [];
    private bool _isReply;

    internal static IEnumerable<Finding> Check(Project project, Machine machine) =>
        from argument in project.BaseArguments(machine.Type).OfType<IArgumentOperation>()
        let context = argument.Value.WithoutConversions()?.Type
        where context?.BaseType.Extends("System.Text.Json.Serialization.JsonSerializerContext") is true
        from parameter in machine.EngineType.TypeParameters
        from finding in new JsonTypes(project, context!, argument.Syntax.GetLocation())
            .Check(machine.EngineType.TypeArguments[parameter.Ordinal], parameter.Name is "TReply")
        select finding;

    /// <param name="call">A call of Serializers.Json.</param>
    internal static IEnumerable<Finding> Check(Project project, IInvocationOperation call) =>
        call.Argument(0)?.Type is { IsAbstract: false } context
            ? new JsonTypes(project, context, call.Syntax.GetLocation())
                .Check(call.TargetMethod.TypeArguments[0], isReply: false)
            : [];

    private List<Finding> Check(ITypeSymbol type, bool isReply)
    {
        _isReply = isReply;
        Visit(type, type);
        return _findings;
    }

    /// <param name="holder">The member that holds the value, or the outermost type.</param>
    private void Visit(ITypeSymbol? type, ISymbol holder)
    {
        type = type.WithoutNullable();
        if (type is null || _path.Count > DepthMax)
        {
            return;
        }

        if (_members.ConverterOf(holder, type) is { } converter)
        {
            Report(Rules.JsonChanges, holder, _members.ConverterChange(converter, type));
            return;
        }

        Report(Rules.JsonChanges, holder, ChangeOf(type));
        Report(Rules.JsonLoses, holder, _members.LossOf(type));
        CheckRecursion(type);
        if (project.Declares(type) && !_seen.Add(type))
        {
            return;
        }

        _path.Add(type);
        if (project.Declares(type) && type.TypeKind is not TypeKind.Enum)
        {
            VisitMembers(type);
        }

        foreach (ITypeSymbol part in PartsOf(type))
        {
            Visit(part, holder is ITypeSymbol && project.Declares(part) ? part : holder);
        }

        _path.RemoveAt(_path.Count - 1);
    }

    private static IEnumerable<ITypeSymbol> PartsOf(ITypeSymbol type) => type switch
    {
        _ when type.ItemType() is { } item => [item],
        INamedTypeSymbol { Name: "KeyValuePair" or "Memory" or "ReadOnlyMemory" or "ValueTuple" or "Tuple" } named =>
            named.TypeArguments,
        _ => ListedSubclasses(type),
    };

    private static IEnumerable<ITypeSymbol> ListedSubclasses(ITypeSymbol type) => type.Attributes("JsonDerivedType")
        .Select(static listed => listed.ConstructorArguments.FirstOrDefault().Value).OfType<ITypeSymbol>();

    private void VisitMembers(ITypeSymbol type)
    {
        foreach (ISymbol member in type.SelfAndBases().Where(project.Declares).SelectMany(static it => it.GetMembers()))
        {
            if (member is IFieldSymbol { IsStatic: false } field)
            {
                Report(Rules.JsonLoses, field.AssociatedSymbol ?? field, _members.LossOf(field, type));
            }

            if (type.ItemType() is null && _members.IsWritten(member))
            {
                Report(Rules.JsonChanges, member, _members.ChangeOf(member));

                // A computed property is ignored when reading, and extension data is read as JsonElement.
                if (_members.HoldsData(member) && member.Attribute("JsonExtensionData") is null)
                {
                    Visit(JsonMembers.TypeOf(member), member);
                }
            }
        }
    }

    private string? ChangeOf(ITypeSymbol type) => type switch
    {
        { SpecialType: SpecialType.System_Object } =>
            "a value that is declared as object loses its type. Declare the type, or use JsonElement",
        { Name: "Stack" or "ConcurrentStack" or "ImmutableStack" or "IImmutableStack" } when type.IsIn("System") =>
            "a stack arrives reversed. Use a list",
        INamedTypeSymbol { Name: "Memory" or "ReadOnlyMemory", Arity: 1 } memory
            when HasUnlistedSubclass(memory.TypeArguments[0]) =>
            "an item of a subclass arrives as the declared type. Add [JsonDerivedType], or use an array",
        { TypeKind: TypeKind.Class } when type.ItemType() is INamedTypeSymbol { Name: "KeyValuePair" } pair
            && type.Extends("System.Collections.Generic.IDictionary") && !type.Extends("System.Collections.IDictionary")
            && project.Declares(type) && !JsonMembers.IsScalar(pair.TypeArguments[1]) =>
            "the engine cannot check the items of a dictionary that lacks the non-generic IDictionary. Use Dictionary",
        _ => null,
    };

    private bool HasUnlistedSubclass(ITypeSymbol type) => project.Declares(type) && project.Types.Any(other =>
        !other.IsAbstract && other.BaseType.SelfAndBases().Concat(other.AllInterfaces).Any(type.Is)
        && !ListedSubclasses(type).Any(other.Is));

    /// <summary>Inside the collections of a recursive reply, an omitted default gets the property's initializer.
    /// </summary>
    private void CheckRecursion(ITypeSymbol type)
    {
        if (_isReply && _path.SkipWhile(each => !each.Is(type)).Any(static each => each.ItemType() is not null))
        {
            foreach (ISymbol member in _path.SkipWhile(each => !each.Is(type)).Where(project.Declares)
                .SelectMany(static each => each.GetMembers()).Where(_members.OmitsBesideInitializer))
            {
                Report(Rules.JsonChanges, member, "in a recursive reply, an omitted null or zero arrives as the "
                    + "initializer's value. Mark it with [JsonIgnore(Condition = JsonIgnoreCondition.Never)]");
            }
        }
    }

    private void Report(DiagnosticDescriptor rule, ISymbol member, string? reason)
    {
        if (reason is not null)
        {
            Location at = project.Declares(member) ? member.Locations.FirstOrDefault() ?? call : call;
            string name = member is ITypeSymbol
                ? member.ToDisplayString(SymbolDisplayFormat.MinimallyQualifiedFormat)
                : $"{member.ContainingType.Name}.{JsonMembers.NameOf(member)}";
            _findings.Add(new(rule, at, name, $"{reason}."));
        }
    }
}
