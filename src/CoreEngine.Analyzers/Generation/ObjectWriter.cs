using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Writes the serializers of classes, records, structs and tuples, from their fields.</summary>
internal sealed class ObjectWriter(Unit unit, CodecWriter codecs)
{
    /// <summary>The reader marks each field in one 128-bit word.</summary>
    internal const int FieldsMax = 128;

    private const string IfNoState = "If it is no state, mark it with [NotStored].";
    private const string IfForeign = "If you cannot change the type, copy its data into a record of your own.";

    private static readonly SymbolDisplayFormat Declaration = Code.Format
        .WithGenericsOptions(
            SymbolDisplayGenericsOptions.IncludeTypeParameters | SymbolDisplayGenericsOptions.IncludeTypeConstraints);

    private readonly ReflectionWriter _reflection = new(unit, codecs);

    internal string Of(ITypeSymbol type, ISymbol member)
    {
        if (type is INamedTypeSymbol pair
            && (pair.IsTupleType || pair.FullName() is "System.Collections.Generic.KeyValuePair"))
        {
            return OfTuple(pair, member);
        }

        return FindObstacle(type) is { } obstacle
            ? unit.CannotStore(member, obstacle)
            : OfFields((INamedTypeSymbol)type, member, isMachine: false);
    }

    /// <param name="isMachine">Its constructor runs, so its fields need no initial values from the source.</param>
    internal string OfFields(INamedTypeSymbol type, ISymbol member, bool isMachine)
    {
        string name = Code.Of(type);
        var library = new LibraryCode(type, unit.Project);
        StoredField[] all = [.. StoredField.Of(type, unit.Project)
            .Where(it => unit.Project.Declares(it.Field) || !(it.IsStackTrace || library.IsCache(it)))];
        all = [.. all.Where(it => !(isMachine && it.Field.Type.IsTable()))];
        StoredField[] fields = [.. all.Where(static it => it.IsStored)];
        string codec = codecs.Declare(name, Creation(type, fields), out bool isNew);
        if (!isNew)
        {
            return codec;
        }

        ISymbol outer = unit.Site;
        unit.Site = unit.Project.Declares(member) ? member : outer;
        Check(type, all, library, isMachine);
        CheckLosses(type, fields, library, isMachine);
        JsonFormat? json = unit.KeepsJsonFormat && !isMachine ? new(unit, type) : null;
        foreach (INamedTypeSymbol level in StoredField.LevelsOf(type, unit.Project)
            .Where(static it => it.TypeKind != TypeKind.Interface))
        {
            foreach (StoredField field in fields.Where(it => level.Is(it.Field.ContainingType)))
            {
                AddField((type, codec), field, library, json, isMachine);
            }

            if (unit.Project.IsLibrary(level))
            {
                _reflection.RequireFields(level, codec);
            }
            else
            {
                _reflection.Complete(level, codec, fields.All(static it => it.Field.IsReadOnly), isMachine);
            }
        }

        if (json is not null)
        {
            json.Check(all);
            KeepJsonFormat(json, name, codec, fields);
        }

        if (!isMachine)
        {
            AddTraits(type, codec, omitsFields: fields.Length < all.Length);
        }

        AddCases(type, codec, member);
        unit.Site = outer;
        return codec;
    }

    internal string DeclareStruct(string type, out bool isNew) =>
        codecs.Declare(type, $"{Code.Model}.Object<{type}>(static () => default, hasIdentity: false)", out isNew);

    /// <param name="access">An expression of <c>it</c>, the owner.</param>
    /// <param name="changed">An owner with the new <c>value</c>, or null to assign to the access.</param>
    internal void AddField(
        (string Type, string Codec) owner,
        (string Name, ISymbol Symbol) field,
        (string Type, string Codec) value,
        string access,
        string? changed,
        string? initial) => codecs.AddStatement(value.Codec is "null" ? "" :
            $"{Code.Model}.AddField<{owner.Type}, {value.Type}>({owner.Codec}, {Code.Of(field.Name)}, "
            + $"{Code.Of(Code.LabelOf(field.Symbol))}, {value.Codec}, static it => {access}, "
            + $"static (it, value) => {changed ?? $"{{ {access} = value; return it; }}"}, "
            + $"{(initial is null ? "null" : $"static () => {initial}")});");

    /// <returns>Why the fields do not hold all of the type's data, or null.</returns>
    internal string? FindObstacle(ITypeSymbol type)
    {
        if (type is not INamedTypeSymbol { TypeKind: not TypeKind.Delegate, IsRefLikeType: false } named
            || type.Attribute("InlineArray") is not null
            || !(unit.Project.Declares(type) || unit.Project.IsLibrary(type)))
        {
            return $"'{type}' is not a supported type. Use "
                + $"{(type.IsIn("System.Text.Json") ? "a JsonElement" : "a record, a list, a set or a dictionary")}. "
                + IfNoState;
        }

        INamedTypeSymbol[] levels = [.. StoredField.LevelsOf(named, unit.Project)];
        if (levels.Last().BaseType is { SpecialType: SpecialType.None } hidden)
        {
            return $"'{type}' derives from '{hidden}', whose fields cannot be stored. Hold that in a field instead.";
        }

        if (levels.FirstOrDefault(static it => it.ContainingAssembly.Attribute("ReferenceAssembly") is not null)
            is { } stripped)
        {
            return $"the compiler has only a reference assembly for '{stripped}', without its private fields. If it is "
                + $"from a project, set CompileUsingReferenceAssemblies to false. {IfForeign}";
        }

        return named.ContainingType is { IsGenericType: true } ? $"'{type}' is nested in a generic type. Move it out."
            : MethodModel.In(named).Any() ? $"'{type}' is a state machine. Pass it to the methods that need it."
            : levels.Select(Layouts.FindObstacle).FirstOrDefault(static it => it is not null);
    }

    private static bool Inherits(ITypeSymbol type, ITypeSymbol parent) =>
        type.SelfAndBases().Skip(1).Concat(type.AllInterfaces).Contains(parent, Symbols.Comparer);

    private static bool Allows(ITypeParameterSymbol parameter, ITypeSymbol argument) =>
        argument.IsValueType ? !parameter.HasReferenceTypeConstraint : !parameter.HasValueTypeConstraint;

    private static string CaseName(INamedTypeSymbol derived, INamedTypeSymbol parent) => Code.GivenName(derived)
        ?? (from attribute in parent.Attributes("JsonDerivedType")
            where attribute.ConstructorArguments.Length == 2
            where derived.Is(attribute.ConstructorArguments[0].Value as ISymbol)
            select attribute.ConstructorArguments[1].Value as string).FirstOrDefault()
        ?? derived.Name;

    private void AddField(
        (INamedTypeSymbol Type, string Codec) owner,
        StoredField field,
        LibraryCode library,
        JsonFormat? json,
        bool isMachine)
    {
        (string Type, string Codec) named = (Code.Of(owner.Type), owner.Codec);
        if (_reflection.IsHidden(field))
        {
            _reflection.AddField(named, field, isStandIn: false);
            return;
        }

        if (!isMachine && field.IsExtensionData)
        {
            AddExtensionData(named, field, AccessTo(field));
            return;
        }

        // After an error, the field's type may be one that generated code cannot name.
        string value = CodecOf(field, json);
        if (value is "null")
        {
            return;
        }

        string? initial = isMachine ? null
            : unit.Project.Declares(field.Field) ? codecs.Initializers.InitialOf(field, owner.Type, value)
            : library.InitialOf(field);
        AddField(named, (field.Name, field.Declared), (Code.Of(field.Type), value), AccessTo(field), null, initial);
        if (initial is "default" && Initializers.RulesOutZero(field)
            && json?.OmitsDefault(json.MemberOf(field)) != true)
        {
            codecs.AddStatement($"{Code.Model}.Demand({owner.Codec}, {Code.Of(field.Name)});");
        }

        if (!isMachine && initial is null && unit.Project.Declares(field.Field)
            && codecs.Initializers.DerivationOf(field, owner.Type) is { } derivation)
        {
            codecs.AddStatement($"{Code.Model}.Derive({owner.Codec}, {Code.Of(field.Name)}, {derivation});");
        }
    }

    private string AccessTo(StoredField field) =>
        $"{Accessor(field.Field)}({(field.Field.ContainingType.IsValueType ? "ref " : "")}it)";

    private void AddTraits(INamedTypeSymbol type, string codec, bool omitsFields)
    {
        // A later release may give any class a base class, for which its values must not be taken.
        if (type.IsReferenceType)
        {
            AddLabel(codec, Code.GivenName(type) ?? type.Name);
        }

        if (omitsFields)
        {
            codecs.AddStatement($"{Code.Model}.OmitFields({codec});");
        }
    }

    private void AddLabel(string codec, string label) =>
        codecs.AddStatement($"{Code.Model}.Label({codec}, {Code.Of(label)});");

    private void AddExtensionData((string Type, string Codec) owner, StoredField field, string access)
    {
        string empty = field.Field.NullableAnnotation == NullableAnnotation.Annotated ? "" : " ?? new()";
        codecs.AddStatement($"{Code.Model}.AddExtensionData<{owner.Type}>({owner.Codec}, static it => {access}, "
            + $"static (it, value) => {{ {access} = value{empty}; return it; }});");
    }

    private string CodecOf(StoredField field, JsonFormat? json)
    {
        bool isConverted = JsonFormat.ConverterOf(json?.MemberOf(field)) is not null
            && field.Type.WithoutNullable()!.TypeKind == TypeKind.Enum;
        return codecs.Of(field.Type, isConverted ? json!.MemberOf(field) : field.Declared);
    }

    private string Creation(INamedTypeSymbol type, StoredField[] fields)
    {
        string name = Code.Of(type);
        string create = type.IsAbstract ? "null"
            : type.IsValueType ? "static () => default"
            : $"static () => ({name}){Code.CompilerServices}.RuntimeHelpers.GetUninitializedObject(typeof({name}))";
        ISymbol[] members = [.. StoredField.LevelsOf(type, unit.Project).SelectMany(it => it.GetMembers())];
        bool isValue = fields.All(static it => it.Field.IsReadOnly)
            && members.Any(static it => it is { Name: "Equals", IsOverride: true });
        return $"{Code.Model}.Object<{name}>({create}, hasIdentity: {Code.Of(type.IsReferenceType && !isValue)})";
    }

    private void KeepJsonFormat(JsonFormat json, string type, string codec, StoredField[] fields)
    {
        List<(string Name, ISymbol Symbol)> members =
            [.. fields.Where(static it => !it.IsExtensionData).Select(it => (it.Name, json.MemberOf(it)))];
        foreach (IPropertySymbol property in json.Computed(fields))
        {
            string name = Code.Of(JsonFormat.NameOf(property));
            members.Add((JsonFormat.NameOf(property), property));
            codecs.AddStatement(
                $"{Code.Model}.AddComputed<{type}, {Code.Of(property.Type)}>({codec}, {name}, "
                + $"{codecs.Of(property.Type, property)}, static it => it.@{property.Name});");
            codecs.AddStatement(
                $"{Code.Model}.SetSources({codec}, {name}, "
                + $"[{Code.List(json.SourcesOf(property, fields).Select(Code.Of))}]);");
        }

        foreach ((string name, _) in members.Where(it => json.OmitsDefault(it.Symbol)))
        {
            codecs.AddStatement($"{Code.Model}.OmitDefault({codec}, {Code.Of(name)});");
        }

        codecs.AddStatement($"{Code.Model}.AllowRepeats({codec});");
    }

    private void Check(INamedTypeSymbol type, StoredField[] all, LibraryCode library, bool isMachine)
    {
        StoredField[] stored = [.. all.Where(static it => it.IsStored)];
        unit.RequireDistinct(stored.Select(static it => (it.Name, it.Declared)));
        _ = unit.Require(stored.Length <= FieldsMax, type, $"has over {FieldsMax} fields. Group some in a record.");
        foreach (StoredField field in all)
        {
            _ = unit.Require(
                field.Name is not "" || ((isMachine || type.IsValueType) && stored.Length == 1),
                field.Declared,
                "can have an empty stored name only as the one field of a replicated class or a struct.");
            _ = unit.Require(
                isMachine || field.IsStored
                    || (field.Parameter is null && codecs.Initializers.SourcesOf(field).Length == 0
                        && !library.IsSetByConstructor(field)),
                field.Declared,
                "is not stored, and no constructor runs when its object is read. Fill it on first use instead.");
        }
    }

    private void CheckLosses(INamedTypeSymbol type, StoredField[] fields, LibraryCode library, bool isMachine)
    {
        bool isCopied = unit.Type.IsTransactional() && MethodModel.In(unit.Type).Any();
        foreach (StoredField field in fields.Where(it => !unit.Project.Declares(it.Field)))
        {
            if (library.FindObstacle(field, isCopied) is { } obstacle)
            {
                _ = unit.CannotStore(field.Declared, $"{obstacle} {IfNoState} {IfForeign}");
            }
        }

        foreach (ISymbol handlers in type.SelfAndBases().SelectMany(static it => it.GetMembers())
            .Where(it => it is IEventSymbol { IsStatic: false, IsAbstract: false } && !isMachine))
        {
            _ = unit.CannotStore(handlers, "a copy would lose the event's handlers. Call the other object directly.");
        }

        foreach (StoredField field in fields.Where(static it => it.Field.Type.TypeKind == TypeKind.Interface))
        {
            if (CollectionKind.Of(field.Field.Type) is { } kind
                && codecs.Initializers.SourcesOf(field).FirstOrDefault().WithoutConversions()
                    is IObjectCreationOperation { Type.Name: var made } && made != kind.Concrete)
            {
                _ = unit.CannotStore(
                    field.Declared, $"it would come back as a {kind.Concrete}. Declare it as a {made}.");
            }
        }
    }

    /// <summary>The runtime finds a generic type's field only through a class with the same type parameters.</summary>
    internal string Accessor(IFieldSymbol field)
    {
        INamedTypeSymbol owner = field.ContainingType.OriginalDefinition;
        string declared = owner.ToDisplayString(Declaration);
        string name = codecs.AddMember(name => Code.Block(
            $"internal static class {name}{(owner.Arity == 0 ? "" : declared.Substring(declared.IndexOf('<')))}",
            [
                $"[{Code.CompilerServices}.UnsafeAccessor({Code.CompilerServices}.UnsafeAccessorKind.Field, "
                    + $"Name = {Code.Of(field.Name)})]",
                $"internal static extern ref {Code.Of(field.OriginalDefinition.Type)} Of("
                    + $"{(owner.IsValueType ? "ref " : "")}{Code.Of(owner)} it);",
            ]));
        return owner.Arity == 0
            ? $"{name}.Of"
            : $"{name}<{Code.List(field.ContainingType.TypeArguments.Select(Code.Of))}>.Of";
    }

    private void AddCases(INamedTypeSymbol type, string codec, ISymbol member)
    {
        List<(string, ISymbol)> cases = [];
        foreach (INamedTypeSymbol declared in type.IsSealed ? [] :
            unit.Project.TypesNear(type).Where(static it => !it.IsAbstract))
        {
            INamedTypeSymbol derived = declared.Arity > 0 && declared.Arity == type.Arity
                ? declared.Construct(type.TypeArguments, type.TypeArgumentNullableAnnotations)
                : declared;
            if (Inherits(derived, type) && derived.TypeParameters.Zip(derived.TypeArguments, Allows).All(it => it))
            {
                string name = CaseName(derived, type);
                cases.Add((name, derived));
                _ = unit.Require(name is not "", derived, "needs a stored name.");
                _ = unit.Require(
                    StoredField.Of(derived, unit.Project).All(static it => it.Name is not ""),
                    derived,
                    $"is stored as a '{type.Name}', so its field needs a stored name.");
                string value = derived.Arity > 0 && derived.Arity != type.Arity
                    ? unit.CannotStore(member, $"the subclass '{derived}' has type parameters of its own.")
                    : codecs.OfAny(derived, member);
                codecs.AddStatement(value is "null" ? "" :
                    $"{Code.Model}.AddCase<{Code.Of(type)}, {Code.Of(derived)}>({codec}, {Code.Of(name)}, {value});");
            }
        }

        unit.RequireDistinct(cases);
        if (type.IsAbstract && cases.Count == 0)
        {
            _ = unit.CannotStore(member, $"this project has no class that implements '{type}'. {IfNoState}");
        }
    }

    /// <summary>A tuple's element names are not a part of its type, so it stores Item1, Item2 and so on.</summary>
    private string OfTuple(INamedTypeSymbol type, ISymbol member)
    {
        ITypeSymbol[] parts = [.. type.IsTupleType ? type.TupleElements.Select(it => it.Type) : type.TypeArguments];
        string[] values = [.. parts.Select(part => codecs.Of(part, member))];
        string codec = DeclareStruct(Code.Of(type), out bool isNew);
        if (isNew && type.IsTupleType && type.TupleElements.Any(static it => it.IsExplicitlyNamedTupleElement))
        {
            AddLabel(
                codec,
                string.Join(",", type.TupleElements.Select(it => it.IsExplicitlyNamedTupleElement ? it.Name : "")));
            if (unit.KeepsJsonFormat)
            {
                codecs.AddStatement($"{Code.Model}.AllowRepeats({codec});");
            }
        }

        for (int at = 0; isNew && at < parts.Length; at++)
        {
            (string name, string? changed) = type.IsTupleType ? ($"Item{at + 1}", null)
                : at == 0 ? ("Key", "new(value, it.Value)")
                : ("Value", "new(it.Key, value)");
            AddField(
                (Code.Of(type), codec), (name, member), (Code.Of(parts[at]), values[at]), $"it.{name}", changed, null);
        }

        return codec;
    }
}
