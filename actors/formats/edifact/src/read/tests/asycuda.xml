<?xml version="1.0" encoding="UTF-8"?>
<Awmds>
  <General_segment>
    <General_segment_id>
      <Customs_office_code>NL01</Customs_office_code>
      <Voyage_number>12W</Voyage_number>
      <Date_of_departure>2026-02-10</Date_of_departure>
      <Date_of_arrival>2026-03-01</Date_of_arrival>
      <Time_of_arrival>08:15</Time_of_arrival>
    </General_segment_id>
    <Transport_information>
      <Identity_of_transporter>MORNING TERN</Identity_of_transporter>
    </Transport_information>
  </General_segment>
  <Bol_segment>
    <Bol_id>
      <Bol_reference>SSZ260412</Bol_reference>
      <Bol_nature>23</Bol_nature>
      <Bol_type_code>710</Bol_type_code>
    </Bol_id>
    <Load_unload_place>
      <Place_of_loading_code>BRSSZ</Place_of_loading_code>
      <Place_of_unloading_code>DEDUI</Place_of_unloading_code>
    </Load_unload_place>
    <Traders_segment>
      <Exporter>
        <Exporter_name>Café Serra Alta Ltda</Exporter_name>
      </Exporter>
      <Consignee>
        <Consignee_name>Nordlicht Handel GmbH</Consignee_name>
        <Consignee_address>Kaistrasse 4, Duisburg</Consignee_address>
      </Consignee>
    </Traders_segment>
    <ctn_segment>
      <Ctn_reference>MSKU1234565</Ctn_reference>
      <Type_of_container>22G1</Type_of_container>
      <Empty_Full>FCL</Empty_Full>
      <Marks1>BR55012</Marks1>
      <Goods_weight>19200.5</Goods_weight>
    </ctn_segment>
    <Goods_segment>
      <Number_of_packages>320</Number_of_packages>
      <Gross_mass>19200.5</Gross_mass>
      <Goods_description>Green coffee</Goods_description>
      <Goods_hs_code>090111</Goods_hs_code>
    </Goods_segment>
  </Bol_segment>
</Awmds>
