using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Compares one type's fields with what a JSON context wrote and read, for KeepsJsonFormat.</summary>
/// <remarks>A context used properties, constructors and callbacks, and a replicated class uses only fields.</remarks>
internal sealed class JsonFormat(Unit unit, INamedTypeSymbol type)
{
    private const string Rebuild = "Compute the value in a getter, or fill a [NotStored] field on first use.";

    private static readonly string[] Callbacks = ["IJsonOnDeserializing", "IJsonOnDeserialized", "IJsonOnSerializing"];

    private readonly ISymbol[] _members =
        [.. type.SelfAndBases().SelectMany(static it => it.GetMembers()).Where(static it => !it.IsStatic)];

    /// <summary>The values of JsonIgnoreCondition.</summary>
    private enum Ignored
    {
        Never,
        Always,
        WhenWritingDefault,
        WhenWritingNull,
        WhenWriting,
        WhenReading,
    }

    /// <summary>The properties and fields that a context wrote.</summary>
    private IEnumerable<ISymbol> Written => _members.Where(static it =>
        it is IFieldSymbol or IPropertySymbol { IsIndexer: false }
        && (it.DeclaredAccessibility == Accessibility.Public || it.Attribute("JsonInclude") is not null)
        && ConditionOf(it) is not (Ignored.Always or Ignored.WhenWriting));

    /// <summary>The name of the converter that an attribute gives, or null.</summary>
    internal static string? ConverterOf(ISymbol? symbol) =>
        (symbol.Attribute("JsonConverter")?.ConstructorArguments.FirstOrDefault().Value as ISymbol)?.Name;

    internal static string NameOf(ISymbol member) => Code.GivenName(member) ?? member.Name;

    /// <summary>The get-only properties that commands have beside the fields.</summary>
    internal IEnumerable<IPropertySymbol> Computed(StoredField[] fields)
    {
        HashSet<string> names = [.. fields.Select(static it => it.Name)];
        return Written.OfType<IPropertySymbol>().Where(it =>
            it is { IsReadOnly: true, DeclaredAccessibility: Accessibility.Public } && !it.IsMarked("NotStored")
            && names.Add(NameOf(it)) && (ConditionOf(it) is null || unit.Follows(it, "JsonIgnore")));
    }

    /// <summary>The stored names of the fields from which a property is computed.</summary>
    internal IEnumerable<string> SourcesOf(IPropertySymbol property, StoredField[] fields)
    {
        IOperation[] code = CodeOf(property.GetMethod);
        return fields.Where(field => !field.IsExtensionData && code.Any(step => Names(step, field)))
            .Select(static it => it.Name);
    }

    /// <summary>The member whose attributes a context applied to this field's value.</summary>
    internal ISymbol MemberOf(StoredField field) =>
        Written.FirstOrDefault(it => NameOf(it) == field.Name) ?? field.Declared;

    internal bool OmitsDefault(ISymbol member) =>
        ConditionOf(member) is Ignored.WhenWritingDefault or Ignored.WhenWritingNull
        && unit.Follows(member, "JsonIgnore");

    /// <summary>Reports what the class would read differently from a context.</summary>
    internal void Check(StoredField[] all)
    {
        if (unit.FollowsJsonAttributes is false)
        {
            return;
        }

        foreach (string callback in Callbacks.Where(it => type.Extends($"System.Text.Json.Serialization.{it}")))
        {
            Refuse(type, $"implements {callback}, which a replicated class does not call. {Rebuild}");
        }

        CheckConversion(type, type);
        foreach (StoredField field in all.Where(static it => !it.IsExtensionData))
        {
            if (field.IsStored)
            {
                CheckConversion(MemberOf(field), field.Field.Type);
                CheckWritten(field);
            }
            else if (_members.FirstOrDefault(it => CodeOf(ReaderOf(it)).Any(step => Fills(step, field))) is { } filler)
            {
                Refuse(field.Declared, $"is filled by '{filler.Label()}', which reading does not run. {Rebuild}");
            }
        }
    }

    private static Ignored? ConditionOf(ISymbol member) => member.Attribute("JsonIgnore") is { } ignore
        ? (Ignored)(ignore.Argument("Condition").Value as int? ?? (int)Ignored.Always)
        : null;

    private static bool Names(IOperation step, StoredField field) =>
        field.Field.Is(step.Symbol()) || field.Declared.Is(step.Symbol());

    /// <summary>Clearing a cache leaves what reading leaves.</summary>
    private static bool Fills(IOperation step, StoredField field) => Names(step, field) && step.Parent switch
    {
        ISimpleAssignmentOperation set when set.Target == step => set.Value.WithoutConversions()
            is not (IDefaultValueOperation or { ConstantValue: { HasValue: true, Value: null or false or 0 } }),
        IAssignmentOperation change => change.Target == step,
        var other => other is IIncrementOrDecrementOperation,
    };

    /// <summary>The code of this member that a context ran while reading.</summary>
    private IMethodSymbol? ReaderOf(ISymbol member) => member switch
    {
        IPropertySymbol property when Written.Any(property.Is) => property.SetMethod,
        IMethodSymbol constructor when constructor.Attribute("JsonConstructor") is not null => constructor,
        _ => null,
    };

    private void CheckWritten(StoredField field)
    {
        ISymbol member = MemberOf(field);
        if (field.Field.IsMarked("StoredAs") || field.Declared.IsMarked("StoredAs")
            || field.Parameter.IsMarked("StoredAs")
            || (Written.Any(member.Is) && ConditionOf(member) is not Ignored.WhenReading))
        {
            return;
        }

        bool Uses(IMethodSymbol? method) => CodeOf(method).Any(step => Names(step, field));
        ISymbol? shown = Written.FirstOrDefault(it => Uses((it as IPropertySymbol)?.GetMethod));
        if (shown is not null || ConditionOf(member) is not null || _members.Any(it => Uses(ReaderOf(it)))
            || !unit.Project.Declares(field.Field))
        {
            Refuse(
                field.Declared,
                $"is stored as '{field.Name}', which a JSON context did not read. "
                + (shown is null ? "" : $"If '{shown.Name}' holds its value, add [StoredAs(\"{NameOf(shown)}\")]. ")
                + $"If it is new, add [StoredAs(\"{field.Name}\")]. Otherwise do not store it. {Rebuild}");
        }
    }

    private void CheckConversion(ISymbol symbol, ITypeSymbol value)
    {
        const int WriteAsString = 2;
        bool isUnwrapped = value.WithoutNullable() is INamedTypeSymbol named
            && StoredField.Of(named, unit.Project).Any(static it => it.Name is "");
        bool converts = ConverterOf(symbol) is not (null or "JsonStringEnumConverter" or "JsonNumberEnumConverter");
        bool quotes = symbol.Attribute("JsonNumberHandling")?.ConstructorArguments.FirstOrDefault().Value is int flags
            && (flags & WriteAsString) != 0;
        if (unit.Reads is "null" && (quotes || (converts && !isUnwrapped)))
        {
            Refuse(
                symbol,
                $"has [{(quotes ? "JsonNumberHandling" : "JsonConverter")}], which a replicated class does not use. "
                + "Convert the stored values with ReadsWith.");
        }
    }

    private void Refuse(ISymbol symbol, string rule) => _ = unit.Require(false, symbol, $"{rule} {Unit.IfMoved}");

    /// <summary>The steps of a method, and of the type's members that it calls.</summary>
    private IOperation[] CodeOf(IMethodSymbol? method)
    {
        List<IOperation> steps = [.. unit.Project.BodyOf(method).DescendantsAndSelf()];
        HashSet<ISymbol?> seen = new(Symbols.Comparer) { method };
        for (int at = 0; at < steps.Count; at++)
        {
            bool isSet = steps[at].Parent is IAssignmentOperation assignment && assignment.Target == steps[at];
            ISymbol? used = steps[at].Symbol();
            ISymbol? called = used is IPropertySymbol it ? (isSet ? it.SetMethod : it.GetMethod) : used;
            if (called is IMethodSymbol && _members.Any(called.Is) && seen.Add(called))
            {
                steps.AddRange(unit.Project.BodyOf(called).DescendantsAndSelf());
            }
        }

        return [.. steps];
    }
}
